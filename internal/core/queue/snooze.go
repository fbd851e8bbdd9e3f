package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// sameEndTolerance is how far rounding can move the stored end of a job's snooze from that of its tenant's.
const sameEndTolerance = 2 * time.Millisecond

// scopeOf returns what a job's reported result snoozes besides the job itself: the whole queue, or the job's tenant. It
// returns 0 if the result snoozes neither.
func scopeOf(s *Settlement) journal.Scope {
	switch {
	case s.Result != Snooze:
		return 0
	case s.WholeQueue:
		return journal.OfQueue
	case s.WholeKey:
		return journal.OfKey
	}
	return 0
}

// Unsnooze ends the snooze of the given tenant, or of the whole queue if key is nil. The jobs whose handlers requested
// that snooze become ready too. Unsnooze reports whether there was a snooze to end.
func (q *Queue) Unsnooze(now time.Time, key *string) bool {
	q.advance(now)
	if key == nil {
		if q.state.Ledger.Queue.Snoozed <= q.at {
			return false
		}
		q.accounts.setQueueSnooze(0)
		q.wakeSnoozed(func(_ *jobs.Job, scope journal.Scope) bool { return scope == journal.OfQueue })
		return true
	}
	a := q.accounts.get(*key)
	if a.Snoozed <= q.at {
		return false
	}
	until := q.timeOf(a.Snoozed)
	a.Snoozed = 0
	q.saveAccount(*key, a)
	q.wakeSnoozed(func(j *jobs.Job, scope journal.Scope) bool {
		// The records of early versions have no scope, but make the job wait exactly as long as its tenant.
		b := q.state.Back[j.Seq]
		asked := scope == journal.OfKey || scope == 0 && b.Past.Snoozes > 0 && b.Until.Sub(until).Abs() < sameEndTolerance
		return asked && q.keyOf(shareOfJob(j), j.Subject) == *key
	})
	return true
}

// wakeSnoozed makes jobs ready at once that are waiting out a snooze or a backoff. The given predicate selects the
// jobs.
func (q *Queue) wakeSnoozed(chosen func(*jobs.Job, journal.Scope) bool) {
	var seqs []uint64
	for j := range q.Jobs().Ascend(jobs.BackingOff, 0) {
		if chosen(j, q.state.Back[j.Seq].Past.Scope) {
			seqs = append(seqs, j.Seq)
		}
	}
	for _, seq := range seqs {
		past := q.state.Back[seq].Past
		past.Scope = 0
		q.makeReady(seq, past)
	}
}

// makeReady makes the requeued job seq ready at once, by ending any backoff. It also replaces the job's attempt history
// with the given one.
func (q *Queue) makeReady(seq uint64, past journal.Past) {
	b, s := q.state.Back[seq], shareOfJob(q.jobs.Get(seq))
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: b.Line, Attempt: b.Attempt, Why: b.Why, Past: past, Plain: b.Plain})
	q.refresh(s)
}
