package steps

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

const (
	// unreadableGrace is how long a step may be unreadable before it counts as damaged. A server that has run out of
	// file descriptors gives the same answer for a moment.
	unreadableGrace = 10 * time.Second
	restartAdvice   = "If the job becomes a dead letter, fairlead dead retry --restart runs it without its steps"
)

// run holds what the agent knows about the steps of one delivery. It enforces the job's limits, so that a new step needs
// only one write.
type run struct {
	stream       *stream
	owner        stepstore.Owner
	seq          uint64 // the job's own sequence; it differs from the owner's for a retried dead letter
	maxBytes     int64
	reserveBytes int64          // see reserveSize
	shares       *broker.Shares // nil without fair_share.storage

	hasSteps     atomic.Bool   // a step of the job is known to be stored
	hadOpenWait  atomic.Bool   // the job was waiting for a signal when its steps were last loaded
	awaitedSweep atomic.Uint64 // see stream.withRoom

	mu     sync.Mutex
	sizes  map[string]int            // of the values that are stored or being written, by stepstore.IDOf; nil until the steps are loaded
	logged map[string]api.LoggedStep // by stepstore.IDOf; see Service.LogOf
}

// load reads the job's steps, and notes their sizes.
func (r *run) load(ctx context.Context) ([]api.Step, error) {
	if r.owner.Seq != r.seq && !r.isLoaded() {
		// A full stream must not keep a job from reading its steps. The retry has normally stored this record.
		if err := r.stream.store.AddHeir(ctx, r.owner, r.seq); err != nil && !errors.Is(err, wire.ErrQueueFull) && !errors.Is(err, wire.ErrStoreFull) {
			return nil, err
		}
	}
	steps, err := r.stream.store.Read(ctx, r.owner)
	if err != nil {
		return nil, r.readError(err)
	}
	r.hadOpenWait.Store(len(openWaits(steps)) > 0)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sizes == nil {
		r.sizes = map[string]int{}
	}
	for _, step := range steps {
		r.sizes[stepstore.IDOf(step)] = len(step.Value)
		r.noteLocked(step)
		r.hasSteps.Store(true)
	}
	return steps, nil
}

// readError returns the error for a failed read of the job's steps. Clients repeat a read for as long as NATS is
// unavailable, so a step that stays unreadable gets an error that fails the attempt.
func (r *run) readError(err error) error {
	if !errors.Is(err, wire.ErrUnreadable) {
		return err
	}
	if r.stream.noteDamage(r.owner) < unreadableGrace {
		return err
	}
	return &api.Error{Code: api.CodeInternal, Message: fmt.Sprintf("one of the job's steps is unreadable: %v. %s", err, restartAdvice)}
}

// put stores a step within the job's limits; see [stepstore.Store.Put].
func (r *run) put(ctx context.Context, step api.Step) (stored api.Step, created bool, err error) {
	if !r.isLoaded() {
		if _, err := r.load(ctx); err != nil {
			return stored, false, err
		}
	}
	id, name, value := stepstore.IDOf(step), step.Name, step.Value
	reserved, err := r.reserve(id, name, len(value))
	if err != nil {
		return stored, false, err
	}
	put := func() (err error) {
		if reserved && r.shares != nil {
			done, _ := r.shares.AdmitStep(r.owner.Key, len(name)+len(value), storage.Unlimited) // a share only slows new jobs
			defer done()
			isOutcome := step.Signal && !isDeadline(step)
			if !r.hasSteps.Load() && !isOutcome && !r.shares.HasRoomForFirstSteps(ctx) {
				return errNearlyFull
			}
		}
		stored, created, err = r.stream.store.Put(ctx, r.owner, step)
		return err
	}
	err = r.stream.reserve.write(ctx, r, len(value), func() error { return r.stream.withRoom(ctx, &r.awaitedSweep, put) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.sizes[id] = len(stored.Value)
		r.noteLocked(stored)
		r.hasSteps.Store(true)
	} else if reserved && !errors.Is(err, wire.ErrOutcomeUnknown) {
		delete(r.sizes, id)
	}
	return stored, created, err
}

// reserve counts a new step against the job's limits before it is written, because steps can be written in parallel. It
// returns false, and no error, if the step is already counted.
func (r *run) reserve(id, name string, size int) (reserved bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, counted := r.sizes[id]; counted {
		return false, nil
	}
	if len(r.sizes) >= api.MaxSteps {
		return false, tooLarge("step %q cannot be stored, because a job is limited to %d steps: use larger steps, or split the job", name, api.MaxSteps)
	}
	total := int64(size)
	for _, other := range r.sizes {
		total += int64(other)
	}
	if total > r.maxBytes {
		return false, tooLarge("step %q would bring the job's steps to %d bytes, but steps.max_bytes is %d: store large values elsewhere, or raise the limit", name, total, r.maxBytes)
	}
	r.sizes[id] = size
	return true, nil
}

func (r *run) isLoaded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sizes != nil
}
