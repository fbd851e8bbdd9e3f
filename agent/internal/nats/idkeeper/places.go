package idkeeper

import (
	"errors"
	"iter"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/queue"
)

// ErrMoved says that a delayed job or a dead letter is not where the index said. It may be in the queue by now, so search again.
var ErrMoved = errors.New("the job has moved since it was looked up")

// Place is where a job may be. The index keeps only hashes, so read the job before relying on it.
type Place struct {
	Seq uint64 // of the job; 0 if it has none
	Pos uint64 // in the source's stream, unless that is the queue
	// MayBeDelayed is set by [Index.Places] for a job in the queue that has a delay header.
	MayBeDelayed bool

	cached *queue.Message // from the index; nil if the message has to be read
}

// PlacesOfID searches one source for the jobs of an id, off the loop. It calls take with the findings of each step. A nil key means
// every tenant.
func (x *Index) PlacesOfID(from Source, key *string, id string, take func([]Place)) error {
	hash, ofTenant := jobindex.IDOf(id), jobindex.OfTenant(key)
	if from == Queued {
		return follow.Walk(x.term, x.queued.Epoch, func(w *jobindex.Walk) (found []Place) {
			for r := range x.queuedRows.StepByID(hash, w) {
				if ofTenant(r.Group) && !x.q.State().Finished.Has(r.Pos) {
					found = append(found, Place{Seq: r.Pos, cached: x.rebuildMessage(r, id)})
				}
			}
			return found
		}, take)
	}
	follower, rows := x.side(from)
	return follow.Walk(x.term, follower.Epoch, func(w *jobindex.Walk) (found []Place) {
		for r := range rows.StepByID(hash, w) {
			if ofTenant(r.Group) {
				found = append(found, Place{Seq: r.Value, Pos: r.Pos})
			}
		}
		return found
	}, take)
}

// allOfID returns all places of a tenant's id in one source. It runs off the loop.
func (x *Index) allOfID(from Source, key, id string) (places []Place, err error) {
	err = x.PlacesOfID(from, &key, id, func(found []Place) { places = append(places, found...) })
	return places, err
}

func (x *Index) side(from Source) (*follow.Follower[*sideRow], *sideIndex) {
	if from == Delayed {
		return &x.delayed, &x.delayedRows
	}
	return &x.dead, &x.deadRows
}

// Places yields the places of a source behind a position, and whether each can be an unfinished job of a tenant and a kind. A nil key
// and an empty kind match all. The other places are yielded too, so that the caller can bound its step.
func (x *Index) Places(from Source, after uint64, key *string, kind string) iter.Seq2[Place, bool] {
	ofTenant := jobindex.OfTenant(key)
	return func(yield func(Place, bool) bool) {
		if from != Queued {
			_, rows := x.side(from)
			for r := range rows.From(after + 1) {
				if !yield(Place{Seq: r.Value, Pos: r.Pos}, ofTenant(r.Group)) {
					return
				}
			}
			return
		}
		for r := range x.queuedRows.From(after + 1) {
			ofKind := kind == "" || r.Value.kind == otherKind || x.queuedRows.kindOf(r.Value.kind) == kind
			if !yield(Place{Seq: r.Pos, MayBeDelayed: r.Value.delay}, ofTenant(r.Group) && ofKind && !x.q.State().Finished.Has(r.Pos)) {
				return
			}
		}
	}
}

// MessageAt returns the message at a place in the queue, without its content, or nil if there is none. It runs off the loop.
func (x *Index) MessageAt(p Place) (*queue.Message, error) {
	if p.cached != nil {
		return p.cached, nil
	}
	s, err := x.Wire.Read(x.term.Ctx, x.queued.Stream, wire.Look{Seq: p.Seq})
	if s == nil {
		return nil, err
	}
	return x.Parse(s), nil
}

// DelayedAt reads a delayed job, off the loop. It returns [ErrMoved] if the job is gone.
func (x *Index) DelayedAt(pos uint64) (queue.DelayedJob, error) {
	stored, err := x.readSide(Delayed, pos)
	if err != nil {
		return queue.DelayedJob{}, err
	}
	job, _ := x.Delays.Job(x.name, stored)
	return job, nil
}

// DeadAt reads a dead letter, off the loop. It returns [ErrMoved] if the dead letter is gone.
func (x *Index) DeadAt(pos uint64) (*wire.Stored, error) { return x.readSide(Dead, pos) }

// readSide drops the row of a message that is gone, so that the next search does not meet it again.
func (x *Index) readSide(from Source, pos uint64) (*wire.Stored, error) {
	follower, rows := x.side(from)
	stored, err := x.Wire.Read(x.term.Ctx, follower.Stream, wire.Look{Seq: pos})
	if stored == nil && err == nil {
		x.term.Post(func() { rows.Delete(pos) })
		return nil, ErrMoved
	}
	return stored, err
}
