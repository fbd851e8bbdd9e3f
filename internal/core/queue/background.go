package queue

import "time"

// Chores does one bounded step of the background work that [Queue.Define], [Queue.Reload] and [Queue.GiveUp] have
// deferred. It reports whether more work remains.
func (q *Queue) Chores(now time.Time) (more bool) {
	done := q.loadJobs() && q.continueReload() && q.reclaimFromSilent() && q.accounts.dropExpired() && q.delayed.Upkeep(maxPerStep) &&
		q.dissolveReadPools()
	q.Due(now)
	return !done
}

// Indexing reports whether the job table is still being rebuilt after a change of the queue's definition.
func (q *Queue) Indexing() bool { return q.jobs.Loading() }

// loadJobs loads one batch of jobs from the journal's state into the job table, and reports whether the table is
// complete.
func (q *Queue) loadJobs() bool {
	q.jobs.Load(maxPerStep)
	return !q.jobs.Loading()
}
