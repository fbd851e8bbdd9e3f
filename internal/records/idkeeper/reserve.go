package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// Reserve ensures that a tenant's job id has only one unfinished job. It returns that job if it exists. Otherwise it
// returns nil, and reserves the id for the given publish request (by), which is then allowed to store a job. Reserve
// runs outside the event loop.
//
// While the id is reserved, other publishers get [follow.ErrAskAgain]. The reservation lasts until [Keeper.Release] is
// called, or until it expires after [ids.ReservedFor]. It also remains if the search for the job fails.
//
// The id is reserved before the search begins, and the search first syncs the index with the streams. So the search
// finds every job that an earlier publisher stored under its own reservation.
//
// The caller must commit to the journal before it answers the publisher. If a job was found, a successful commit also
// proves that no other leader has ended the job.
func (k *Keeper) Reserve(key, id, by string, deadline time.Time) (*api.Job, error) {
	name, err := nameOf(key, id)
	if err != nil {
		return nil, err
	}
	var reserved bool
	if err := k.term.Call(func() { reserved = k.q.IDs(time.Now()).Reserve(name, by) }); err != nil {
		return nil, err
	}
	if !reserved {
		return nil, follow.ErrAskAgain
	}
	holder, err := k.findUnfinished(key, id, deadline)
	if holder == nil {
		return nil, err
	}
	return holder, k.term.Call(func() { k.q.IDs(time.Now()).Release(name, by) })
}

// Release ends the reservation that the given publish request (by) holds on a tenant's job id. It runs outside the
// event loop.
//
// Release waits until the journal has stored the change, before the publisher gets its answer. Otherwise, if this
// leader and the publisher died together, the next leader would still find the id reserved.
func (k *Keeper) Release(key, id, by string) error {
	name, err := nameOf(key, id)
	if err != nil {
		return err
	}
	return k.decideAndCommit(func(now time.Time) { k.q.IDs(now).Release(name, by) })
}

// nameOf returns the name under which the journal stores a tenant's id: the encoded tenant, a colon, and the id.
func nameOf(key, id string) (string, error) {
	token, err := names.EncodeKey(key)
	return token + ":" + id, err
}

// findUnfinished returns an unfinished job with the given tenant and id, or nil if there is none. It prefers a delayed
// job, and otherwise returns the newest match in the queue. Delayed jobs are searched first, so a job that enters the
// queue during the search is not missed.
func (k *Keeper) findUnfinished(key, id string, deadline time.Time) (*api.Job, error) {
	for from := Delayed; from <= Queued; from++ {
		if err := k.Sync(from, deadline, nil); err != nil {
			return nil, err
		}
		places, err := k.allOfID(from, key, id)
		if err != nil {
			return nil, err
		}
		read := k.unfinishedInQueue
		if from == Delayed {
			read = k.unfinishedDelayed
		}
		for _, p := range places {
			job, err := read(p)
			if err != nil {
				return nil, err
			}
			if job != nil && job.Key == key && job.ID == id { // the index has only hashes
				return job, nil
			}
		}
	}
	return nil, nil
}

// unfinishedDelayed returns the delayed job at p, or nil if it has ended. If the job has entered the queue, it is
// looked up there.
func (k *Keeper) unfinishedDelayed(p Place) (*api.Job, error) {
	job, err := k.DelayedAt(p.Pos)
	if err != nil {
		return nil, err
	}
	var decided journal.Delayed
	var shown api.Job
	err = k.term.Call(func() {
		decided, shown = k.q.Delayed(time.Now()).Get(job.Handle), delays.Show(k.q.Definition(), &job.Job)
	})
	switch {
	case err != nil:
		return nil, err
	case decided.Seq != 0:
		return k.unfinishedInQueue(Place{Seq: decided.Seq})
	case decided.Why != "":
		return nil, nil
	}
	return &shown, nil
}

// unfinishedInQueue returns the job at the given position in the queue, or nil if the job has ended.
//
// If the job is no longer allowed to start, for example because it has expired, unfinishedInQueue ends it and returns
// nil. Ending it is necessary because a new job with the same id can be published next, and a later change of the
// queue's TTL could otherwise revive the old job beside the new one.
func (k *Keeper) unfinishedInQueue(p Place) (*api.Job, error) {
	m, err := k.MessageAt(p)
	if m == nil {
		return nil, err
	}
	var job *api.Job
	err = k.term.Call(func() {
		now := time.Now()
		k.q.Admit(now, m)
		if k.q.State().Finished.Has(m.Seq) || k.q.StateOf(now, m.Seq) == jobs.GivenUp {
			return
		}
		at := queue.AddressOf(k.q.Definition(), m.Line)
		job = &api.Job{Queue: k.name, Seq: m.Seq, Delayed: m.Delayed, ID: m.ID, Key: at.Key, Priority: at.Level}
	})
	if err != nil {
		return nil, err
	}
	return job, nil
}
