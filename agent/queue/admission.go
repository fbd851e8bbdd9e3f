package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/journal"
)

// Admit shows the queue a message that somebody has read or heard of. The queue finishes it if it must never start, and otherwise notes
// when it expires. It can be called any number of times, and the queue does the same before each start.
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

// admit is the one gate before a start. It reports whether a message may still run: not if it is a superfluous copy of a delayed job
// or of a source's message, has been replaced, or has expired.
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

// WouldEnd returns the reason for which [Queue.Admit] would finish a message that waits: [journal.Superfluous] if it is no job, or
// [journal.Expired]. Otherwise it returns "". It changes nothing, so lookups can use it.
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

// sourceVerdict says whether a source has copied a message before. A job that has started once stays a job.
func (q *Queue) sourceVerdict(m *Message) sources.Verdict {
	if m.Source.Seq == 0 || !q.Waits(m.Seq) {
		return sources.New
	}
	return q.sources.Judge(m.Seq, &m.Source)
}

func (q *Queue) hasExpired(at time.Time) bool { return !at.IsZero() && !at.After(q.now) }

// watchExpiry has a fresh message end at its time, although its turn may be far off. The job table does that for all others.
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
