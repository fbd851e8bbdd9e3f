package queue

import (
	"math"

	"github.com/fairlead/fairlead/agent/journal"
)

// A job of a quarantined tenant needs an idle worker for its first start, and it may need a lock too. It then waits in the lane for
// isolated jobs and in its lock's line at once. If the two disagree, the job is recalled from the lane and gets an ordinary turn again.
// That turn blocks it, or isolates it again if the quarantine still lasts.

// recallIfBlocked recalls the next job of a lane if it cannot take its lock, and reports whether it did.
func (q *Queue) recallIfBlocked(s *share, m *Message) bool {
	if m.Lock == "" || !q.locks.awaitsFirstStart(m.Seq) {
		return false
	}
	if q.locks.table.IsBlocked(m.Seq) { // otherwise an earlier leader has isolated it, and it has no place in the line yet
		if q.locks.mayTake(s, m) {
			return false
		}
		q.isolation.abandonDrain()
	}
	q.recall(m.Seq)
	return true
}

// recallInherited recalls the jobs that were in a share's lane before its first job with a lock had a turn. An earlier leader may have
// isolated them, and the journal does not say which locks they need. It handles one job per call, and returns false when none is left.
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

// recall takes a job out of its lane. The job must never have run, so that only a quarantine can have isolated it.
func (q *Queue) recall(seq uint64) {
	past := q.state.Back[seq].Past
	past.Isolation = journal.Shared
	q.makeReady(seq, past)
}
