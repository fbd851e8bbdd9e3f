package client

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// progressInterval is how long new progress waits for more, so that a handler may report in a tight loop.
const progressInterval = 250 * time.Millisecond

// Report is what a handler has set on its message.
type Report struct {
	Progress api.JSON // "" if none was set
	Output   api.JSON // "" if none was set
	Cost     *int64   // nil if the declared cost stands
}

// report passes a Report from a handler's goroutines to the worker's.
type report struct {
	worker *worker // nil in a message that a test made

	mu     sync.Mutex
	set    Report
	unsent bool // the worker knows that there is new progress
}

// SetProgress publishes how far the job is: any value of at most 1 KiB as JSON. Readers of the job see the latest one within two
// seconds. It does not wait for the agent. Like SetOutput and SetCost, it is safe for several goroutines of a handler.
func (m *Message) SetProgress(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("client: progress: %w", err)
	}
	if len(text) > api.MaxProgress {
		return fmt.Errorf("client: progress has %d bytes as JSON, and the limit is %d", len(text), api.MaxProgress)
	}
	r := m.lockReport()
	r.set.Progress = api.JSON(text)
	known := r.unsent
	r.unsent = true
	r.mu.Unlock()
	if token := m.Token; !known && r.worker != nil {
		r.worker.post(func() { r.worker.progressed(token) })
	}
	return nil
}

// SetOutput sets the job's result to v as JSON. It is stored when the handler returns nil, if the queue has a history.
func (m *Message) SetOutput(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("client: output: %w", err)
	}
	r := m.lockReport()
	defer r.mu.Unlock()
	r.set.Output = api.JSON(text)
	return nil
}

// SetCost corrects the declared cost to what this attempt has used, from 0 to 10⁹. It counts however the handler ends.
func (m *Message) SetCost(cost int64) error {
	if cost < 0 || cost > api.MaxCost {
		return fmt.Errorf("client: cost %d: use a number from 0 to %d", cost, api.MaxCost)
	}
	r := m.lockReport()
	defer r.mu.Unlock()
	r.set.Cost = &cost
	return nil
}

// Report returns what was set on the message, for tests that call a handler directly.
func (m *Message) Report() Report {
	r := m.lockReport()
	defer r.mu.Unlock()
	return r.set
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
	return r.set.Progress
}

// addTo adds the cost and the output to a handler's result.
func (r *report) addTo(s *api.Settlement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Cost = r.set.Cost
	if s.Result == api.Ack {
		s.Output = r.set.Output
	}
}
