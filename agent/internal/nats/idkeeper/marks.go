package idkeeper

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/journal"
)

// This file writes the markers that free the ids of withdrawn delayed jobs; see [legacy.Marks]. Older agents need them,
// because they do not ask the leader about delayed jobs. A rollback can bring such agents back at any time.

// JobEnded remembers an ended job for the next call of WriteMarks, if the job was delayed and the way it ended frees
// its id.
func (k *Keeper) JobEnded(job *api.Job) {
	if journal.Withdraws(string(job.State)) && job.Delayed != "" && job.ID != "" {
		k.unmarked = append(k.unmarked, *job)
	}
}

// WriteMarks starts to write the markers that free the ids of the jobs passed to JobEnded. It returns a replacement for
// proceed. proceed runs once the replacement has been called, and the markers are written or timeout has passed.
func (k *Keeper) WriteMarks(timeout time.Duration, proceed func()) func() {
	if len(k.unmarked) == 0 {
		return proceed
	}
	jobs, def, open := k.unmarked, *k.q.Definition(), 2
	k.unmarked = nil
	arrive := func() {
		if open--; open == 0 {
			proceed()
		}
	}
	marked := sync.OnceFunc(arrive)
	k.term.After(timeout, marked)
	go func() {
		legacy.Marks{Delays: k.Delays}.Release(def, jobs)
		k.term.Post(marked)
	}()
	return arrive
}

// forgetMarks deletes, in the background, the markers of freed ids that were stored before the given time.
func (k *Keeper) forgetMarks(before time.Time) {
	go func() {
		if err := (legacy.Marks{Delays: k.Delays}).Forget(k.term.Ctx, k.name, before); err != nil && k.term.Ctx.Err() == nil {
			k.Warn("the markers of cancelled delayed jobs cannot be removed; trying again later", "queue", k.name, "error", err)
		}
	}()
}

// EndDeletedByOldAgent records the end of delayed jobs that an older agent has deleted directly from their stream. It calls
// then once that is committed to the journal.
func (k *Keeper) EndDeletedByOldAgent(jobs []api.Job, then func()) {
	for i := range jobs {
		job := &jobs[i]
		if token, err := names.EncodeKey(job.Key); err == nil {
			gone := delayed.Job{Handle: job.Delayed, Line: names.Class(job.Priority) + "." + token, ID: job.ID, Published: job.EnqueuedAt}
			k.q.IDs(time.Now()).EndDelayed(&gone, string(job.State))
		}
	}
	k.commit(then)
}
