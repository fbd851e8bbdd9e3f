package client

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Retry says how a [JobDefinition] retries its failed jobs, in place of the queue's retry setting. It applies to a
// handler's errors and panics. The queue's setting still applies to timeouts and crashes.
type Retry struct {
	// MaxAttempts rejects a job that fails this attempt, or a later one. The queue's max_attempts still applies, and 0
	// adds no limit to it. The handler finds the lower of the two in Message.MaxAttempts.
	MaxAttempts int
	// Backoff has the delays after the first attempt, the second, and so on. The last one repeats. They are clamped as in
	// [RetryAfter]. If it is empty, the queue's backoff applies.
	Backoff []time.Duration
}

// verdict returns what a failure of an attempt counts as, or nil if the queue decides. r may be nil.
func (r *Retry) verdict(attempt, queueAttempts int) error {
	switch {
	case r == nil || queueAttempts > 0 && attempt >= queueAttempts:
		return nil
	case r.MaxAttempts > 0 && attempt >= r.MaxAttempts:
		return Reject(nil)
	case len(r.Backoff) == 0:
		return nil
	}
	return RetryAfter(r.Backoff[min(max(attempt, 1), len(r.Backoff))-1], nil)
}

// followRetry records what a failure of this attempt counts as under retry, which may be nil. The worker applies that
// verdict to the settlement, because the handler's own error would miss a panic, and the errors that its steps report.
// followRetry also lowers m.MaxAttempts to the limit of retry.
func (m *Message) followRetry(retry *Retry) {
	r := m.lockReport()
	if r.maxAttempts > 0 { // a middleware calls a handler again
		m.MaxAttempts, r.maxAttempts = r.queueAttempts, 0
	}
	queueAttempts := m.MaxAttempts
	r.onFailure = retry.verdict(m.Attempt, queueAttempts)
	if retry != nil && retry.MaxAttempts > 0 && (queueAttempts == 0 || retry.MaxAttempts < queueAttempts) {
		m.MaxAttempts = max(retry.MaxAttempts, m.Attempt) // timeouts and crashes can take a job past the limit
		r.maxAttempts, r.queueAttempts = m.MaxAttempts, queueAttempts
	}
	r.mu.Unlock()
	if retry != nil && queueAttempts > 0 && retry.MaxAttempts > queueAttempts {
		m.warnOnce([2]string{m.Queue, m.Kind}, "client: a definition asks for more attempts than its queue allows; raise retry.max_attempts in the agent's configuration",
			"queue", m.Queue, "kind", m.Kind, "definition_attempts", retry.MaxAttempts, "queue_attempts", queueAttempts)
	}
}

// lastAttempt returns the limit that a definition has set, or else queueAttempts.
func (r *report) lastAttempt(queueAttempts int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or(r.maxAttempts, queueAttempts)
}

// applyVerdict turns a failure into the given Reject or RetryAfter, unless that is nil. The job keeps its own error as the
// reason, and a delay that its handler has chosen. Such a rejection is no decision of the handler, so it still counts
// against a failing worker.
func applyVerdict(s *api.Settlement, verdict error) {
	if s.Result != api.Nack || verdict == nil {
		return
	}
	if wanted := settlementOf(s.Token, verdict); wanted.Result == api.Reject || s.Delay == "" {
		s.Result, s.Delay = wanted.Result, wanted.Delay
	}
	if s.Result == api.Reject {
		s.Cause = cmp.Or(s.Cause, api.CauseError)
	}
}
