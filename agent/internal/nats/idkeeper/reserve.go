package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Reserve answers a publisher that wants an id to have one unfinished job. It returns that job, or nil if the publish that by names may
// store one. Other publishers then get [follow.ErrAskAgain] until [Keeper.Release]. It runs off the loop.
//
// The reservation comes before the search, and the search compares the index with the streams. So it finds the job of every publisher
// whose turn came earlier. The caller must commit before it answers, which also proves that no other leader has ended the job.
func (k *Keeper) Reserve(key, id, by string, deadline time.Time) (*api.Job, error) {
	name, err := nameOf(key, id)
	if err != nil {
		return nil, err
	}
	var reserved bool
	if err := k.term.On(func() { reserved = k.q.IDs(time.Now()).Reserve(name, by) }); err != nil {
		return nil, err
	}
	if !reserved {
		return nil, follow.ErrAskAgain
	}
	holder, err := k.findUnfinished(key, id, deadline)
	if holder == nil {
		return nil, err
	}
	return holder, k.term.On(func() { k.q.IDs(time.Now()).Release(name, by) })
}

// Release ends a reservation, off the loop. It waits for the journal, because the publisher is answered next, and this leader may then
// die with it.
func (k *Keeper) Release(key, id, by string) error {
	name, err := nameOf(key, id)
	if err != nil {
		return err
	}
	return k.decideAndCommit(func(now time.Time) { k.q.IDs(now).Release(name, by) })
}

// nameOf joins a tenant and an id, as the journal does.
func nameOf(key, id string) (string, error) {
	token, err := names.EncodeKey(key)
	return token + ":" + id, err
}

// findUnfinished returns a delayed job of an id, or else its newest unfinished job in the queue, or nil.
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

// unfinishedDelayed returns the delayed job at a place, or nil if it has ended. A job that has entered the queue is followed there.
func (k *Keeper) unfinishedDelayed(p Place) (*api.Job, error) {
	job, err := k.DelayedAt(p.Pos)
	if err != nil {
		return nil, err
	}
	var decided journal.Delayed
	var shown api.Job
	err = k.term.On(func() {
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

// unfinishedInQueue returns the job at a place in the queue, or nil if it has ended. It ends a job that must not start any more, so
// that no later change of the queue's TTL can bring it back beside the new one.
func (k *Keeper) unfinishedInQueue(p Place) (*api.Job, error) {
	m, err := k.MessageAt(p)
	if m == nil {
		return nil, err
	}
	var job *api.Job
	err = k.term.On(func() {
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
