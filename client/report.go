package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

// progressInterval is how long the worker collects progress updates before it sends them, so that a handler can call
// SetProgress in a tight loop.
const progressInterval = 250 * time.Millisecond

// maxOutput is the largest job output, in bytes, that fits into a settle request of 4 MiB.
const maxOutput = 4<<20 - 1<<10

// Report holds the progress, output and cost that a handler has set on its Message.
type Report struct {
	Progress api.JSON // "" if none was set
	Output   api.JSON // "" if none was set
	Cost     *int64   // nil if the declared cost was not corrected

	OutputDropped bool // the last output could not be sent
}

// report guards a job's Report, which the handler's goroutines write and the worker reads.
type report struct {
	worker *worker // nil in a Message that was created outside Work

	mu     sync.Mutex
	values Report
	unsent bool            // the worker was notified of progress that it has not sent yet
	warned map[string]bool // the kinds of invalid value already logged, to log each once

	onFailure error // the Reject or RetryAfter that a job definition makes of a failure, or nil
	// maxAttempts is 0 unless a job definition has lowered Message.MaxAttempts to it. queueAttempts is then the earlier value.
	maxAttempts, queueAttempts int
}

// SetProgress reports the job's progress. v can be any value that encodes to at most 1 KiB of JSON. Lookups of the job
// show the latest value within two seconds. SetProgress does not wait for the agent. Like SetOutput and SetCost, it is
// safe for concurrent use by a handler's goroutines.
//
// An invalid progress, output or cost never fails the job. Under Work, the three methods log the invalid value and
// return nil. They return the error only for a Message that was created outside Work, as in a test.
func (m *Message) SetProgress(v any) error {
	text, err := encodeReport(v, api.MaxProgress)
	if err != nil {
		return m.reportInvalid("progress", err)
	}
	r := m.lockReport()
	r.values.Progress = text
	known := r.unsent
	r.unsent = true
	r.mu.Unlock()
	if token := m.Token; !known && r.worker != nil {
		r.worker.post(func() { r.worker.scheduleProgress(token) })
	}
	return nil
}

// SetOutput sets the job's output to v, encoded as JSON. The output is stored when the handler returns nil, if the
// queue has a history. If v does not encode to at most 4 MiB of JSON, the job still succeeds, and its record shows that
// the output was dropped.
func (m *Message) SetOutput(v any) error {
	text, err := encodeReport(v, maxOutput)
	r := m.lockReport()
	r.values.Output, r.values.OutputDropped = text, err != nil
	r.mu.Unlock()
	if err != nil {
		return m.reportInvalid("output", err)
	}
	return nil
}

// SetCost replaces the job's declared cost with the amount that this attempt has used, from 0 to 10⁹. The new cost
// applies whether the handler succeeds or fails.
func (m *Message) SetCost(cost int64) error {
	if cost < 0 || cost > api.MaxCost {
		return m.reportInvalid("cost", fmt.Errorf("%d is not a number from 0 to %d", cost, api.MaxCost))
	}
	r := m.lockReport()
	defer r.mu.Unlock()
	r.values.Cost = &cost
	return nil
}

// Report returns the progress, output and cost that were set on m. It is meant for tests that call a handler directly.
func (m *Message) Report() Report {
	r := m.lockReport()
	defer r.mu.Unlock()
	return r.values
}

// encodeReport encodes a progress or output value as JSON. It returns an error if encoding fails or panics, or if the
// result is not UTF-8 or exceeds limit bytes.
func encodeReport(v any, limit int) (_ api.JSON, err error) {
	defer func() {
		if p := recover(); p != nil { // a MarshalJSON method of the application panicked
			err = fmt.Errorf("encoding it panicked: %v", p)
		}
	}()
	text, err := json.Marshal(v)
	switch {
	case err != nil:
		return "", err
	case len(text) > limit:
		return "", fmt.Errorf("it has %d bytes as JSON, but the limit is %d", len(text), limit)
	case !utf8.Valid(text):
		return "", errors.New("it is not UTF-8")
	}
	return api.JSON(text), nil
}

// reportInvalid handles an invalid progress, output or cost value; what names which of the three. Under Work, it logs
// the first such error and returns nil. For a Message without a worker, it returns the error.
func (m *Message) reportInvalid(what string, err error) error {
	r := m.lockReport()
	first := !r.warned[what]
	if r.warned == nil {
		r.warned = map[string]bool{}
	}
	r.warned[what] = true
	r.mu.Unlock()
	if r.worker == nil {
		return fmt.Errorf("client: %s: %w", what, err)
	}
	if first {
		r.worker.log.Warn("client: a job's "+what+" is dropped", "queue", m.Queue, "seq", m.Seq, "error", err)
	}
	return nil
}

// logger returns the logger of the message's worker, or the default one for a Message that was created outside Work.
func (m *Message) logger() *slog.Logger {
	r := m.lockReport()
	defer r.mu.Unlock()
	if r.worker == nil {
		return slog.Default()
	}
	return r.worker.log
}

// warnOnce logs a warning as [Client.warnOnce] does. A Message that was created outside Work logs it every time.
func (m *Message) warnOnce(subject any, text string, facts ...any) {
	r := m.lockReport()
	r.mu.Unlock()
	if r.worker == nil {
		slog.Warn(text, facts...)
		return
	}
	r.worker.client.warnOnce(r.worker.log, subject, text, facts...)
}

// lockReport returns the message's report with its mutex held, and creates the report if necessary. The caller must
// unlock it.
func (m *Message) lockReport() *report {
	if m.report == nil {
		m.report = &report{}
	}
	m.report.mu.Lock()
	return m.report
}

// takeProgress returns the latest progress, and marks it as sent.
func (r *report) takeProgress() api.JSON {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsent = false
	return r.values.Progress
}

// addTo copies the reported cost into the settlement s. An ack also gets the output, and a pause the progress.
// A failure follows the retry of the job's definition.
func (r *report) addTo(s *api.Settlement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	applyVerdict(s, r.onFailure)
	s.Cost = r.values.Cost
	if s.Pause != "" {
		s.Progress = r.values.Progress
	}
	if s.Result == api.Ack {
		s.Output, s.OutputDropped = r.values.Output, r.values.OutputDropped
	}
}
