package steps

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/nats/stepstore"
)

const (
	// maxWaitForSpace is how long a step waits for space. The app then gets 503, and sends the step again.
	maxWaitForSpace = 5 * time.Second
	// slowSweep is the duration from which a refused step may rely on the last sweep, instead of starting another.
	slowSweep = time.Second
)

// errSweeping means that a step has not been stored, but may fit once a sweep has ended.
var errSweeping = wire.Explain(wire.ErrUnavailable, "the stream for steps is full, and the steps of ended jobs are still being deleted")

// stream is what an agent knows about the space and the health of one queue's stream of steps.
type stream struct {
	store   *stepstore.Store
	life    context.Context
	holders stepstore.Holders
	reserve reserve
	sweeps  singleflight.Group

	mu        sync.Mutex
	begun     uint64    // how many sweeps have begun
	fullUntil time.Time // a slow sweep has found nothing to delete, so none is started for a step until then
	damagedAt time.Time // when a step last turned out to be unreadable
}

func newStream(life context.Context, store *stepstore.Store, holders stepstore.Holders, hasJobs func() bool) *stream {
	return &stream{
		store: store, life: life, holders: holders,
		reserve: reserve{store: store, life: life, hasJobs: hasJobs, turn: make(chan struct{}, 1)},
	}
}

// sweepResult is the result of the sweep with the given number.
type sweepResult struct {
	stepstore.Swept
	number uint64
}

// sweep joins the running sweep or starts one, and waits for it until ctx ends.
func (s *stream) sweep(ctx context.Context) (sweepResult, error) {
	select {
	case r := <-s.sweeps.DoChan("", func() (any, error) { return s.runSweep() }):
		return r.Val.(sweepResult), r.Err
	case <-ctx.Done():
		return sweepResult{}, errSweeping
	}
}

func (s *stream) runSweep() (sweepResult, error) {
	s.mu.Lock()
	s.begun++
	s.mu.Unlock()
	began := time.Now()
	swept, err := s.store.Collect(s.life, s.holders)
	if swept.Damaged {
		s.noteDamage()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if took := time.Since(began); took >= slowSweep && err == nil && swept.Deleted == 0 {
		s.fullUntil = time.Now().Add(2 * took)
	}
	return sweepResult{swept, s.begun}, err
}

// withRoom calls write, and repeats it after a sweep if the stream is full. It reports a full stream only if a sweep
// that began after the first refusal has found nothing to delete. So the steps of ended jobs never fail an attempt.
func (s *stream) withRoom(ctx context.Context, write func() error) error {
	err := write()
	if !isStreamFull(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, maxWaitForSpace)
	defer cancel()
	s.mu.Lock()
	earlier, final := s.begun, time.Now().Before(s.fullUntil)
	s.mu.Unlock()
	for ; isStreamFull(err); err = write() {
		if dropped, _ := s.store.DropReserve(ctx); dropped { // after an error, the sweep fails too
			continue
		} else if final {
			break
		}
		swept, err := s.sweep(ctx)
		if err != nil {
			return err
		}
		final = swept.number > earlier && swept.Deleted == 0
	}
	return err
}

func isStreamFull(err error) bool {
	return errors.Is(err, wire.ErrQueueFull) || errors.Is(err, stepstore.ErrFull)
}

func (s *stream) noteDamage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.damagedAt = time.Now()
}

// warning returns the status warning about a damaged step, or "". The warning outlasts the pause between two sweeps.
func (s *stream) warning() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.damagedAt) > 2*maxSweepPause {
		return ""
	}
	return fmt.Sprintf("queue %s: a step in stream %s is unreadable: %v. %s", s.store.Queue, s.store.Names.StepStream(s.store.Queue), wire.ErrUnreadable, restartAdvice)
}
