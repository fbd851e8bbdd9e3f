package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

// progressInterval is how long new progress waits for more, so that a handler may report in a tight loop.
const progressInterval = 250 * time.Millisecond

// maxOutput is how many bytes of output fit into the 4 MiB of a settle request.
const maxOutput = 4<<20 - 1<<10

// Report is what a handler has set on its message.
type Report struct {
	Progress api.JSON // "" if none was set
	Output   api.JSON // "" if none was set
	Cost     *int64   // nil if the declared cost stands

	OutputDropped bool // the last output could not be sent
}

// report passes a Report from a handler's goroutines to the worker's.
type report struct {
	worker *worker // nil in a message that a test made

	mu     sync.Mutex
	values Report
	unsent bool            // the worker knows that there is new progress
	warned map[string]bool // what was ignored, so that a loop logs it once
}

// SetProgress publishes how far the job is: any value of at most 1 KiB as JSON. Readers of the job see the latest one within two
// seconds. It does not wait for the agent. Like SetOutput and SetCost, it is safe for several goroutines of a handler.
//
// No report fails a job. Under Work, the three methods log a value that they cannot use, and return nil. They return the error only on a
// message that a test made.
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

// SetOutput sets the job's result to v as JSON. It is stored when the handler returns nil, if the queue has a history. If v is not JSON
// of at most 4 MiB, the job is done all the same, and says that its output was dropped.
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

// SetCost corrects the declared cost to what this attempt has used, from 0 to 10⁹. It counts however the handler ends.
func (m *Message) SetCost(cost int64) error {
	if cost < 0 || cost > api.MaxCost {
		return m.reportInvalid("cost", fmt.Errorf("%d is not a number from 0 to %d", cost, api.MaxCost))
	}
	r := m.lockReport()
	defer r.mu.Unlock()
	r.values.Cost = &cost
	return nil
}

// Report returns what was set on the message, for tests that call a handler directly.
func (m *Message) Report() Report {
	r := m.lockReport()
	defer r.mu.Unlock()
	return r.values
}

// encodeReport returns v as JSON of at most limit bytes.
func encodeReport(v any, limit int) (_ api.JSON, err error) {
	defer func() {
		if p := recover(); p != nil { // in a MarshalJSON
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

// reportInvalid logs a value that cannot be reported. Without a worker, it returns the error instead.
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

func (m *Message) lockReport() *report {
	if m.report == nil {
		m.report = &report{}
	}
	m.report.mu.Lock()
	return m.report
}

func (r *report) takeProgress() api.JSON {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsent = false
	return r.values.Progress
}

// addTo adds the cost and the output to a handler's result.
func (r *report) addTo(s *api.Settlement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Cost = r.values.Cost
	if s.Result == api.Ack {
		s.Output, s.OutputDropped = r.values.Output, r.values.OutputDropped
	}
}
