package idkeeper

import (
	"errors"
	"iter"

	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// ErrMoved is returned when a delayed job or a dead letter is no longer at its indexed position. The job may have
// entered the queue, so the caller should search again.
var ErrMoved = errors.New("the job has moved since it was looked up")

// Place is the position of a job that may match a search. The index stores only hashes, so read the job to confirm the
// match.
type Place struct {
	Seq uint64 // the job's sequence in the queue; 0 if it has none
	Pos uint64 // the sequence in the stream of delayed jobs or dead letters
	// MayBeDelayed is set by [Index.Places] for a job in the queue that has a delay header.
	MayBeDelayed bool

	cached *queue.Message // rebuilt from the index; nil if it has to be read
}

// PlacesOfID searches one stream's index for a tenant's jobs that have the given id. The key argument names the tenant,
// and nil matches every tenant. The search runs in steps, and passes the positions that each step finds to the
// callback. PlacesOfID runs outside the event loop.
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

// allOfID returns the positions of all jobs in the given stream that might have the given tenant and id. It runs
// outside the event loop.
func (x *Index) allOfID(from Source, key, id string) (places []Place, err error) {
	err = x.PlacesOfID(from, &key, id, func(found []Place) { places = append(places, found...) })
	return places, err
}

// side returns the index of the delayed jobs or of the dead letters, together with the follower that keeps the index up
// to date. It selects the delayed jobs if the argument is [Delayed], and the dead letters otherwise.
func (x *Index) side(from Source) (*follow.Follower[*sideRow], *sideIndex) {
	if from == Delayed {
		return &x.delayed, &x.delayedRows
	}
	return &x.dead, &x.deadRows
}

// Places iterates over the indexed positions of one stream, starting above the given position. With each position it
// yields whether the position might hold an unfinished job of the given tenant and kind. A nil tenant and an empty kind
// match every job.
//
// Positions that do not match are yielded too, so that the caller can count them and limit the work of one step.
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

// MessageAt returns the queue's message at p, without its payload, or nil if it no longer exists. It runs outside the
// event loop.
func (x *Index) MessageAt(p Place) (*queue.Message, error) {
	if p.cached != nil {
		return p.cached, nil
	}
	s, err := x.StoredAt(Queued, p)
	if s == nil {
		return nil, err
	}
	return x.Parse(s), nil
}

// DelayedAt reads the delayed job at stream position pos, and returns [ErrMoved] if it is gone. It runs outside the
// event loop.
func (x *Index) DelayedAt(pos uint64) (queue.DelayedJob, error) {
	stored, err := x.readSide(Delayed, pos)
	if err != nil {
		return queue.DelayedJob{}, err
	}
	job, _ := x.Delays.Job(x.name, stored)
	return job, nil
}

// DeadAt reads the dead letter at stream position pos, and returns [ErrMoved] if it is gone. It runs outside the event
// loop.
func (x *Index) DeadAt(pos uint64) (*wire.Stored, error) { return x.readSide(Dead, pos) }

// StoredAt reads the message at a position of the given stream, with its payload. If the message is gone, it returns nil
// for the queue's stream, and [ErrMoved] for the others. It runs outside the event loop.
func (x *Index) StoredAt(from Source, p Place) (*wire.Stored, error) {
	if from == Queued {
		return x.Wire.Read(x.term.Ctx, x.queued.Stream, wire.Look{Seq: p.Seq})
	}
	return x.readSide(from, p.Pos)
}

// readSide reads a message from the stream of delayed jobs or dead letters. If the message is gone, it returns
// [ErrMoved] and drops the message's row, so that the next search does not find it again.
func (x *Index) readSide(from Source, pos uint64) (*wire.Stored, error) {
	follower, rows := x.side(from)
	stored, err := x.Wire.Read(x.term.Ctx, follower.Stream, wire.Look{Seq: pos})
	if stored == nil && err == nil {
		x.term.Post(func() { rows.Delete(pos) })
		return nil, ErrMoved
	}
	return stored, err
}
