package queue

import (
	"math"

	"github.com/fairlead/fairlead/agent/journal"
)

// A job of a quarantined tenant needs an idle worker for its first start, and it may need a lock too. It then waits in
// the lane for isolated jobs and in its lock's wait list at the same time. If it reaches the front of the lane but
// cannot take the lock, the job is recalled: it leaves the lane and gets an ordinary turn again. That turn blocks it on
// the lock, or isolates it again if the quarantine still lasts.

// recallIfBlocked moves m, the next job that is to run alone, back among the ordinary jobs if it cannot take its lock.
// It reports whether it did.
func (q *Queue) recallIfBlocked(s *share, m *Message) bool {
	if m.Lock == "" || !q.locks.awaitsFirstStart(m.Seq) {
		return false
	}
	if q.locks.table.IsBlocked(m.Seq) { // otherwise an earlier leader isolated the job, and it is not in the wait list yet
		if q.locks.mayTake(s, m) {
			return false
		}
		q.isolation.abandonDrain()
	}
	q.recall(m.Seq)
	return true
}

// recallInherited moves jobs that were isolated before their first start back among the share's ordinary jobs. An
// earlier leader may have isolated these jobs, and the journal does not say which locks they need. Newer jobs with the
// same locks could otherwise overtake them.
//
// It makes one pass over the share's isolated jobs, before the share's first job with a lock gets a turn. Each call
// examines one job. It returns false once the pass is complete.
func (q *Queue) recallInherited(s *share) bool {
	const all = math.MaxUint64
	if s.recalledTo == all {
		return false
	}
	seq := s.jobs.NextReady(journal.Alone, s.recalledTo)
	if seq == 0 {
		s.recalledTo = all
		return false
	}
	s.recalledTo = seq
	if q.locks.awaitsFirstStart(seq) {
		q.recall(seq)
	}
	return true
}

// recall ends the isolation of job seq, so that it gets an ordinary turn. The job must never have run: then only its
// tenant's quarantine, and no crash of its own, can have isolated it.
func (q *Queue) recall(seq uint64) {
	past := q.state.Back[seq].Past
	past.Isolation = journal.Shared
	q.makeReady(seq, past)
}
