package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

const (
	// maxWaitForSpace is how long a step waits for space. The app then gets 503, and sends the step again.
	maxWaitForSpace = 5 * time.Second
	// spaceInterval is how often such a step is tried during a long sweep, because acks free space too.
	spaceInterval = 250 * time.Millisecond
)

// errSweeping means that a step has not been stored, but may fit once a sweep has ended.
var errSweeping = wire.Explain(wire.ErrUnavailable, "the stream for steps is full, and the steps of ended jobs are still being deleted")

// stream is what an agent knows about the space and the health of one queue's stream of steps.
type stream struct {
	store   *stepstore.Store
	life    context.Context
	holders stepstore.Holders
	// hasRing reports whether the queue's dead letters are a ring now. It may be nil.
	hasRing func() bool
	reserve reserve
	cleaner cleaner
	sweeps  singleflight.Group
	// progressShownAt is when the leader was last told of a new step, in Unix nanoseconds; see Service.showProgress.
	progressShownAt atomic.Int64

	mu         sync.Mutex
	begun      uint64                        // how many sweeps have begun
	fruitless  uint64                        // the number of the last sweep that found nothing to delete
	restUntil  time.Time                     // a fruitless sweep is followed by a rest, so that a full stream is not read all the time
	unreadable map[stepstore.Owner]time.Time // since when each job has had an unreadable step
	damagedAt  time.Time                     // when a step last turned out to be unreadable
}

func newStream(life context.Context, store *stepstore.Store, holders stepstore.Holders, hasJobs func() bool) *stream {
	return &stream{
		store: store, life: life, holders: holders,
		reserve: reserve{store: store, life: life, hasJobs: hasJobs, turn: make(chan struct{}, 1)},
	}
}

// sweep joins the running sweep or starts one, and waits for it until ctx ends.
func (s *stream) sweep(ctx context.Context) (stepstore.Swept, error) {
	select {
	case r := <-s.sweeps.DoChan("", func() (any, error) { return s.runSweep() }):
		return r.Val.(stepstore.Swept), r.Err
	case <-ctx.Done():
		return stepstore.Swept{}, errSweeping
	}
}

func (s *stream) runSweep() (stepstore.Swept, error) {
	select {
	case <-time.After(time.Until(s.restUntil)): // only a sweep writes the field, and one runs at a time
	case <-s.life.Done():
	}
	s.mu.Lock()
	s.begun++
	s.mu.Unlock()
	began := time.Now()
	holders := s.holders
	if s.hasRing == nil || !s.hasRing() {
		holders.DropDead = nil
	}
	swept, err := s.store.Collect(s.life, holders)
	if swept.Damaged {
		s.noteDamage(stepstore.Owner{})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && swept.Deleted == 0 {
		s.fruitless, s.restUntil = s.begun, time.Now().Add(time.Since(began)-swept.Waited)
	}
	return swept, err
}

// withRoom calls write, and repeats it after a sweep if the stream is full. It reports a full stream only if a sweep
// that began after the first refusal has found nothing to delete. So the steps of ended jobs never fail an attempt.
//
// A sweep can outlast a call. The caller therefore keeps the number of the awaited sweep, which is 0 at first.
func (s *stream) withRoom(ctx context.Context, awaited *atomic.Uint64, write func() error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, maxWaitForSpace)
	defer cancel()
	for err = write(); isStreamFull(err); err = write() {
		if dropped, _ := s.store.DropReserve(ctx); dropped { // after an error, the sweep fails too
			continue
		}
		s.mu.Lock()
		first := cmp.Or(awaited.Load(), s.begun+1)
		final := s.fruitless >= first
		s.mu.Unlock()
		if final {
			break
		}
		awaited.Store(first)
		brief, cancel := context.WithTimeout(ctx, spaceInterval)
		_, err := s.sweep(brief)
		cancel()
		if err != nil && (!errors.Is(err, errSweeping) || ctx.Err() != nil) {
			return err
		}
	}
	awaited.Store(0)
	return err
}

func isStreamFull(err error) bool {
	return errors.Is(err, wire.ErrQueueFull) || errors.Is(err, stepstore.ErrFull)
}

// noteDamage records that one of the owner's steps is unreadable, and returns how long that has been known.
func (s *stream) noteDamage(o stepstore.Owner) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.damagedAt) > time.Minute { // an earlier failure may have been a passing one
		s.unreadable = map[stepstore.Owner]time.Time{}
	}
	s.damagedAt = time.Now()
	if _, known := s.unreadable[o]; !known {
		s.unreadable[o] = s.damagedAt
	}
	return time.Since(s.unreadable[o])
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
