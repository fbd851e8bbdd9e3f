package steps

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

const (
	// The reserve holds the steps of one job up to maxReserve bytes, and reserveMargin for their headers and the journal.
	maxReserve    = 4 << 20
	reserveMargin = 128 << 10
	// A reserve that is kept for good may take one part in keptReserveDivisor of the stream.
	keptReserveDivisor = 64
	// An agent checks the reserve once it has written reserveAfterBytes since the last check, but at most once per
	// reserveCheckInterval. So a queue that is hardly used needs none. messageOverhead is counted for each write.
	reserveAfterBytes    = 256 << 10
	messageOverhead      = 200
	reserveCheckInterval = 5 * time.Second
	// shortCheckInterval applies instead while NATS is full. It also limits how long a write waits for a check.
	shortCheckInterval = 250 * time.Millisecond
)

// reserve lets a queue drain when NATS is full. A job frees its space only when it ends, and it needs space for its steps
// first. So the agents store placeholders in advance, and delete them when a step does not fit.
//
// Until the reserve is whole again, the agent refuses the queue's publishes, and only one job stores steps. Otherwise the
// space would go to new jobs, or to the first steps of many jobs, and none would end.
type reserve struct {
	store   *stepstore.Store
	life    context.Context
	hasJobs func() bool   // whether the queue has unfinished jobs; it may block
	turn    chan struct{} // holds one element while drawer is set

	published atomic.Bool // this agent has published to the queue; only set if the queue keeps its reserve

	mu        sync.Mutex
	written   int // bytes since the last check
	checkedAt time.Time
	checking  chan struct{} // closed when the running check ends; nil if there is none
	short     error         // why the reserve is not whole, if NATS is full; otherwise nil
	drawer    *run          // the job that may use the reserve, or nil
}

// reserveSize returns the size of the queue's reserve in bytes. Streams with a size need it too: NATS counts their sizes
// only when it creates or changes a stream, and lets a stream without a size take all the space.
func reserveSize(def *config.Queue) int64 {
	size, limit := min(def.Steps.MaxBytes, maxReserve)+reserveMargin, def.Storage.StepBytes
	switch {
	case limit == 0:
		return size
	case keepsReserve(def):
		return min(size, limit/keptReserveDivisor)
	}
	return min(size, limit/8)
}

// keepsReserve reports whether the queue has its reserve from its first job on, also while it is idle. Its own jobs
// cannot fill NATS, and nothing announces when another stream does.
func keepsReserve(def *config.Queue) bool {
	return def.Limits.MaxBytes > 0 && def.Storage.StepBytes > 0
}

// admit counts a write of the given size, and checks the reserve if that is due. It returns an error that wraps
// [wire.ErrStoreFull] if the write must wait until the reserve is whole.
func (r *reserve) admit(reserveBytes int64, size int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written += size + messageOverhead
	age := time.Since(r.checkedAt)
	due := r.short != nil && age >= shortCheckInterval || r.written >= reserveAfterBytes && age >= reserveCheckInterval
	if due && r.checking == nil {
		r.written, r.checkedAt, r.checking, age = 0, time.Now(), make(chan struct{}), 0
		go r.check(reserveBytes)
	}
	if done := r.checking; done != nil && age < shortCheckInterval { // a flood must not overtake the placeholders
		r.mu.Unlock()
		select {
		case <-done:
		case <-time.After(shortCheckInterval - age):
		}
		r.mu.Lock()
	}
	return r.short
}

// check fills the reserve. Only a full NATS holds writes back, and only if the queue has jobs that will free space.
func (r *reserve) check(size int64) {
	err := r.store.FillReserve(r.life, size)
	if !errors.Is(err, wire.ErrStoreFull) || !r.hasJobs() {
		err = nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.checking)
	r.short, r.checking = err, nil
}

// noteRefusal reports whether err says that NATS is full. If so, writes wait for the next check.
func (r *reserve) noteRefusal(err error) bool {
	if !errors.Is(err, wire.ErrStoreFull) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.short = err
	return true
}

// write stores a step of the given size for a job, by calling put. If NATS is full, it waits for the job's turn, and
// then frees space from the reserve until the step fits.
func (r *reserve) write(ctx context.Context, job *run, size int, put func() error) error {
	for deadline := time.Now().Add(maxWaitForSpace); !r.isDrawer(job); {
		err := r.admit(job.reserveBytes, size)
		if err == nil {
			if err = put(); !r.noteRefusal(err) {
				return err
			}
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			if !r.mayDraw(ctx, job) {
				return errNoRoomToBegin
			}
			return err
		}
		r.awaitTurn(ctx, job)
	}
	for {
		err := put()
		if !r.noteRefusal(err) {
			return err
		}
		if drawn, _ := r.store.DrawReserve(ctx); !drawn { // the refusal tells the app more than this error would
			r.endTurn(job) // another job may need less
			return err
		}
	}
}

// errNoRoomToBegin makes a job pause, because the jobs that can end may need its slot.
var errNoRoomToBegin = errors.New("NATS is full, so the job's first step cannot be stored yet")

// awaitTurn makes the job the one that may use the reserve, or returns after shortCheckInterval.
func (r *reserve) awaitTurn(ctx context.Context, job *run) {
	timeout := time.After(shortCheckInterval)
	select {
	case r.turn <- struct{}{}:
	case <-timeout:
		return
	}
	if !r.mayDraw(ctx, job) {
		<-r.turn
		<-timeout
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drawer = job
}

// mayDraw reports whether the job may use the reserve. Half of it is for the jobs that already have steps, because a
// job that sleeps or fails keeps its space, and needs more to end.
func (r *reserve) mayDraw(ctx context.Context, job *run) bool {
	return job.hasSteps.Load() || r.admitsFirstSteps(ctx, job.reserveBytes)
}

func (r *reserve) admitsFirstSteps(ctx context.Context, reserveBytes int64) bool {
	left, othersHaveSteps, _ := r.store.ReserveLeft(ctx) // after an error, the write finds out more
	return left == 0 || left > reserveBytes/2 || !othersHaveSteps
}

func (r *reserve) isDrawer(job *run) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.drawer == job
}

// endTurn lets the next job use the reserve, if the given job has used it until now.
func (r *reserve) endTurn(job *run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drawer == job {
		r.drawer = nil
		<-r.turn
	}
}
