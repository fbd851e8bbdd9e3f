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

// This file serves agents that do not ask the leader about delayed jobs: see [legacy.Marks]. A rollback can bring them back at any time.

// JobEnded notes a job that was delayed and has ended, if its id is free again.
func (k *Keeper) JobEnded(job *api.Job) {
	if journal.Withdraws(string(job.State)) && job.Delayed != "" && job.ID != "" {
		k.unmarked = append(k.unmarked, *job)
	}
}

// WriteMarks writes the marks of those jobs. It returns a function that calls proceed once they are written, or the patience has ended.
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

// forgetMarks removes the marks that were stored before a time.
func (k *Keeper) forgetMarks(before time.Time) {
	go func() {
		if err := (legacy.Marks{Delays: k.Delays}).Forget(k.term.Ctx, k.name, before); err != nil && k.term.Ctx.Err() == nil {
			k.Warn("the markers of cancelled delayed jobs cannot be removed; trying again later", "queue", k.name, "error", err)
		}
	}()
}

// DeletedByOlder has the leader end the delayed jobs that an older agent has deleted.
func (k *Keeper) DeletedByOlder(jobs []api.Job, then func()) {
	for i := range jobs {
		job := &jobs[i]
		if token, err := names.EncodeKey(job.Key); err == nil {
			gone := delayed.Job{Handle: job.Delayed, Line: names.Class(job.Priority) + "." + token, ID: job.ID, Published: job.EnqueuedAt}
			k.q.IDs(time.Now()).EndDelayed(&gone, string(job.State))
		}
	}
	k.commit(then)
}
