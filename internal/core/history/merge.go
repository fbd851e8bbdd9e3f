package history

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// IsComplete reports whether a job already has all its details, so that older history entries could add nothing. A job
// that ran under several leaders usually lacks some details.
func IsComplete(job *api.Job) bool {
	unstarted := slices.ContainsFunc(job.Attempts, func(a api.JobAttempt) bool { return a.StartedAt.IsZero() || a.Agent == "" })
	unrun := job.State == api.JobDone && job.Attempt == 0
	return !job.EnqueuedAt.IsZero() && !unstarted && !unrun && len(job.Attempts) >= min(job.Attempt, api.MaxJobAttempts)
}

// Merge fills in the missing fields and attempts of job from an older history entry. It never changes the state or the
// output. It does nothing if the older entry belongs to a different job that had the same sequence.
func Merge(job, older *api.Job) {
	if !job.EnqueuedAt.IsZero() && !older.EnqueuedAt.IsZero() && !job.EnqueuedAt.Equal(older.EnqueuedAt) {
		return
	}
	if job.EnqueuedAt.IsZero() && older.State.Ended() && !older.EnqueuedAt.IsZero() {
		job.ID, job.Kind, job.Key, job.Delayed = older.ID, older.Kind, older.Key, older.Delayed
		job.Priority, job.EnqueuedAt = older.Priority, older.EnqueuedAt
		job.Lock, job.LockLimit = older.Lock, older.LockLimit
	}
	if job.State == api.JobDone && job.Attempt == 0 { // the entry for a repeated ack has only the output
		job.Attempt = older.Attempt
	}
	for _, a := range older.Attempts {
		MergeAttempt(job, a)
	}
}

// MergeAttempt adds an attempt to a job's list of attempts. If the list already has that attempt, MergeAttempt fills in
// its missing fields. It ignores an attempt that the API does not show. It also ignores one that does not
// count as an attempt of the job, such as a delivery that never reached a worker.
func MergeAttempt(job *api.Job, a api.JobAttempt) {
	if !job.KeepsAttempt(a.Attempt) {
		return
	}
	i, found := slices.BinarySearchFunc(job.Attempts, a.Attempt, func(have api.JobAttempt, n int) int { return have.Attempt - n })
	if !found {
		job.Attempts = slices.Insert(job.Attempts, i, api.JobAttempt{Attempt: a.Attempt})
	}
	have := &job.Attempts[i]
	have.Agent = cmp.Or(have.Agent, a.Agent)
	if have.StartedAt.IsZero() {
		have.StartedAt = a.StartedAt
	}
	// The journal may never have confirmed that the current attempt failed.
	succeeding := a.Attempt == job.Attempt && (job.State == api.JobRunning || job.State == api.JobDone && a.Error != "")
	if have.EndedAt.IsZero() && !succeeding {
		have.EndedAt = a.EndedAt
		have.Error = cmp.Or(a.Error, have.Error)
	}
}
