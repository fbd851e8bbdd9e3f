package idkeeper

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/delays"
)

// This file writes the markers that free the ids of withdrawn delayed jobs; see [delays.Marks].

// JobEnded tells the keeper that a job has ended. If the job was delayed, and ended in a way that frees its id, such as
// a cancellation, the next call of [Keeper.WriteMarks] writes a marker that frees the id.
func (k *Keeper) JobEnded(job *api.Job) {
	if journal.Withdraws(string(job.State)) && job.Delayed != "" && job.ID != "" {
		k.unmarked = append(k.unmarked, *job)
	}
}

// WriteMarks starts to write the marker messages that free the ids of the jobs that were passed to [Keeper.JobEnded].
//
// It returns a function that the caller must call instead of the proceed callback. That function calls the callback as
// soon as the markers are written, or when the timeout has passed.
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
		delays.Marks{Delays: k.Delays}.Release(def, jobs)
		k.term.Post(marked)
	}()
	return arrive
}

// forgetMarks deletes the old marker messages that freed the ids of delayed jobs. It deletes those that were stored
// before the given time, and runs in the background.
func (k *Keeper) forgetMarks(before time.Time) {
	go func() {
		if err := (delays.Marks{Delays: k.Delays}).Forget(k.term.Ctx, k.name, before); err != nil && k.term.Ctx.Err() == nil {
			k.Warn("the markers of cancelled delayed jobs cannot be removed; trying again later", "queue", k.name, "error", err)
		}
	}()
}
