package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// Admit checks whether a message is still allowed to run. The leader calls it for messages that it has read or was
// notified of. If the message must never start, the queue marks it as finished. Otherwise, if the message has an expiry
// time, the queue sets a timer for that time.
//
// Calling Admit repeatedly for one message is safe. The queue also repeats the check before each start.
func (q *Queue) Admit(now time.Time, m *Message) {
	q.advance(now)
	q.Saw(m.Mark())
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

// admit reports whether the message is still allowed to run. If it is not, admit marks it as finished. A message must
// not run if it has expired, was replaced, or is a duplicate. A duplicate is a second copy of a delayed job, or of a
// message from a source stream. A revived job becomes a dead letter instead.
//
// The queue calls admit before every start, so such a message cannot reach a worker.
func (q *Queue) admit(m *Message) bool {
	if m.Delayed == "" && m.ID == "" && m.Expires.IsZero() && m.Source.Seq == 0 {
		return true
	}
	if q.sourceVerdict(m) == sources.Repeat || m.Revived && m.Source.Seq != 0 { // a source on the dead letters has copied it
		q.Remove(m, journal.Superfluous)
		return false
	}
	if m.Delayed != "" && q.Waits(m.Seq) && !q.delayed.Admit(m.Delayed, m.Line, m.Seq) {
		q.Remove(m, journal.Superfluous)
	}
	if m.Revived {
		q.DeadLetter(m, api.DeadRevived)
		return false
	}
	if m.ID != "" && (m.Replaces != nil || len(q.state.Newest) > 0) {
		q.ids.Judge(m.job())
	}
	if m.StandIn != "" && q.Waits(m.Seq) {
		q.ids.Expect(delayed.Key(m.Line, m.StandIn))
	}
	if q.HasExpired(q.now, m) {
		q.Remove(m, journal.Expired)
	}
	return !q.state.Finished.Has(m.Seq)
}

// WouldEnd predicts whether [Queue.Admit] would discard a waiting message, and returns the reason. The result is
// [journal.Superfluous] for a duplicate or a placeholder, [journal.Expired] for an expired message, and otherwise "".
// WouldEnd changes nothing, so job lookups can use it.
func (q *Queue) WouldEnd(now time.Time, m *Message) string {
	fresh := q.Waits(m.Seq)
	back, returned := q.state.Back[m.Seq]
	switch {
	case fresh && (m.StandIn != "" || m.Revived && m.Source.Seq != 0 || q.sources.Repeats(m.Seq, &m.Source)):
		return journal.Superfluous
	case fresh && m.Delayed != "" && q.delayed.Refuses(m.Delayed, m.Line, m.Seq):
		return journal.Superfluous
	case (fresh || returned && back.Final == "") && q.HasExpired(now, m):
		return journal.Expired
	}
	return ""
}

// sourceVerdict determines whether the message is a duplicate, which arises when JetStream copies the same message from
// a source stream twice. Only messages that are still in the backlog are checked, so a job that has started once is
// never dropped as a duplicate.
func (q *Queue) sourceVerdict(m *Message) sources.Verdict {
	if m.Source.Seq == 0 || !q.Waits(m.Seq) {
		return sources.New
	}
	return q.sources.Judge(m.Seq, &m.Source)
}

func (q *Queue) hasExpired(at time.Time) bool { return !at.IsZero() && !at.After(q.now) }

// watchExpiry sets a timer that ends a job in the backlog as soon as its TTL expires, even if the job is far from the
// front. The timer keeps the message's headers, but not its payload. Jobs that have left the backlog need no such
// timer, because the job table handles their expiry.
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
