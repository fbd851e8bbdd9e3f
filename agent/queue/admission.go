package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/core/sources"
	"github.com/fairlead/fairlead/agent/journal"
)

// Admit checks a message that the leader has read or was notified of. If the message must never start, the queue
// finishes it. Otherwise the queue sets a timer for its expiry, if it has one. Admit may be called any number of times
// for a message, and the queue repeats the check before each start.
func (q *Queue) Admit(now time.Time, m *Message) {
	q.advance(now)
	q.Saw(m.Mark())
	q.locks.noteMessage(m)
	if !q.admit(m) {
		return
	}
	q.watchExpiry(m)
	if m.Weight > 0 {
		if t := q.tenants[AddressOf(&q.def, m.Line).Key]; t != nil {
			t.lastWeight = m.Weight
		}
	}
}

// admit reports whether m may still run, and finishes it if it must not. A message must not run if it has expired, was
// replaced, or is a duplicate copy of a delayed job or of a source stream's message. Every start passes through admit,
// so such a message cannot reach a worker.
func (q *Queue) admit(m *Message) bool {
	if m.Delayed == "" && m.ID == "" && m.Expires.IsZero() && m.Source.Seq == 0 {
		return true
	}
	if q.sourceVerdict(m) == sources.Repeat {
		q.Remove(m, journal.Superfluous)
		return false
	}
	if m.Delayed != "" && q.Waits(m.Seq) && !q.delayed.Admit(m.Delayed, m.Line, m.Seq) {
		q.Remove(m, journal.Superfluous)
	}
	if m.ID != "" && (m.Replaces != nil || len(q.state.Newest) > 0) {
		q.ids.Judge(m.job())
	}
	if m.StandIn != "" && q.Waits(m.Seq) {
		q.ids.Expect(delayed.Key(m.Line, m.StandIn))
	}
	if q.hasExpired(m.Expires) {
		q.Remove(m, journal.Expired)
	}
	return !q.state.Finished.Has(m.Seq)
}

// WouldEnd returns the reason for which [Queue.Admit] would finish the waiting message m: [journal.Superfluous] if it
// is a duplicate or a placeholder, or [journal.Expired]. Otherwise it returns "". It changes nothing, so lookups can
// use it.
func (q *Queue) WouldEnd(now time.Time, m *Message) string {
	fresh := q.Waits(m.Seq)
	back, returned := q.state.Back[m.Seq]
	switch {
	case fresh && (m.StandIn != "" || q.sources.Repeats(m.Seq, &m.Source)):
		return journal.Superfluous
	case fresh && m.Delayed != "" && q.delayed.Refuses(m.Delayed, m.Line, m.Seq):
		return journal.Superfluous
	case (fresh || returned && back.Final == "") && !m.Expires.IsZero() && !m.Expires.After(now):
		return journal.Expired
	}
	return ""
}

// sourceVerdict determines whether m repeats a message that JetStream has already copied from a source stream. Only
// fresh messages are checked: a job that has started once is never dropped as a repeat.
func (q *Queue) sourceVerdict(m *Message) sources.Verdict {
	if m.Source.Seq == 0 || !q.Waits(m.Seq) {
		return sources.New
	}
	return q.sources.Judge(m.Seq, &m.Source)
}

func (q *Queue) hasExpired(at time.Time) bool { return !at.IsZero() && !at.After(q.now) }

// watchExpiry sets a timer that ends a job in the backlog when its TTL expires, even if its turn is far off. The timer
// keeps the headers but not the payload. The job table handles the expiry of jobs that have left the backlog.
func (q *Queue) watchExpiry(m *Message) {
	if m.Expires.IsZero() || !q.Waits(m.Seq) {
		return
	}
	if at := journal.InstantOf(m.Expires); q.deadlines.Wants(m.Seq, at) {
		headers := *m
		headers.Content = nil
		q.deadlines.Add(m.Seq, at, &headers)
	}
}
