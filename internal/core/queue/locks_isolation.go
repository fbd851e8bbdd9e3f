package queue

import (
	"math"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// A job of a quarantined tenant needs an idle worker for its first start, and it may need a lock too. It then waits in
// the lane for isolated jobs and in its lock's wait list at the same time. If it reaches the front of the lane but
// cannot take the lock, the job is recalled: it leaves the lane and gets an ordinary turn again. That turn blocks it on
// the lock, or isolates it again if the quarantine still lasts.

// recallIfBlocked handles a job that is about to run alone on a worker, but cannot take the lock that it needs. It ends
// the job's isolation, so that the job waits among the ordinary jobs again. It reports whether it did so.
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

// recallInherited keeps newer jobs from overtaking isolated jobs that need the same lock. An earlier leader might have
// marked jobs to run alone before their first start, and the journal does not say which locks those jobs need. So
// recallInherited moves them back among the ordinary jobs.
//
// It makes one pass over the isolated jobs of the share (one tenant's jobs at one priority level), before any job of
// that share with a lock gets a turn. Each call examines one job. It returns false once the pass is complete.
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

// recall ends the crash isolation of job seq, so that the job is scheduled like an ordinary one. Call it only for a job
// that has never run. Such a job has crashed no worker itself, and was isolated only because its tenant was
// quarantined.
func (q *Queue) recall(seq uint64) {
	past := q.state.Back[seq].Past
	past.Isolation = journal.Shared
	q.makeReady(seq, past)
}
