package queue

import "time"

// Chores does one step of the work that [Queue.Define], [Queue.Reload] and [Queue.GiveUp] have left, and reports whether there is more.
func (q *Queue) Chores(now time.Time) (more bool) {
	done := q.loadJobs() && q.continueReload() && q.reclaimFromSilent() && q.accounts.dropExpired() && q.delayed.Upkeep(maxPerStep)
	q.Due(now)
	return !done
}

// Indexing reports whether the jobs are still being indexed under a new definition.
func (q *Queue) Indexing() bool { return q.jobs.Loading() }

// loadJobs indexes some jobs, and reports whether those were all.
func (q *Queue) loadJobs() bool {
	q.jobs.Load(maxPerStep)
	return !q.jobs.Loading()
}
