package client

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Retry says how a [JobDefinition] retries its failed jobs, in place of the queue's retry setting. It applies to a
// handler's errors and panics. The queue's setting still applies to timeouts and crashes.
type Retry struct {
	// MaxAttempts rejects a job that fails this attempt, or a later one. The queue's max_attempts still applies, and 0
	// adds no limit to it.
	MaxAttempts int
	// Backoff has the delays after the first attempt, the second, and so on. The last one repeats. They are clamped as in
	// [RetryAfter]. If it is empty, the queue's backoff applies.
	Backoff []time.Duration
}

// verdict returns what a failure of the attempt m counts as, or nil if the queue decides. r may be nil.
func (r *Retry) verdict(m *Message) error {
	switch {
	case r == nil || m.MaxAttempts > 0 && m.Attempt >= m.MaxAttempts:
		return nil
	case r.MaxAttempts > 0 && m.Attempt >= r.MaxAttempts:
		return Reject(nil)
	case len(r.Backoff) == 0:
		return nil
	}
	return RetryAfter(r.Backoff[min(max(m.Attempt, 1), len(r.Backoff))-1], nil)
}

// onFailure records what a failure of this attempt counts as. The worker applies that verdict to the settlement, because
// the handler's own error would miss a panic, and the errors that its steps report.
func (m *Message) onFailure(verdict error) {
	r := m.lockReport()
	defer r.mu.Unlock()
	r.onFailure = verdict
}

// applyVerdict turns a failure into the given Reject or RetryAfter, unless that is nil. The job keeps its own error as the
// reason, and a delay that its handler has chosen.
func applyVerdict(s *api.Settlement, verdict error) {
	if s.Result != api.Nack || verdict == nil {
		return
	}
	if wanted := settlementOf(s.Token, verdict); wanted.Result == api.Reject || s.Delay == "" {
		s.Result, s.Delay = wanted.Result, wanted.Delay
	}
}
