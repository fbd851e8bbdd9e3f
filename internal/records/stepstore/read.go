package stepstore

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// maxValuesInFlight limits the values that NATS is sending to one agent. That is at most 11 MB, whereas a server
	// drops a client that is 64 MB behind.
	maxValuesInFlight = 32
	// maxValuesPerQueue is lower, so that a stream that does not answer leaves slots for the others.
	maxValuesPerQueue = 24
	// maxScans limits the consumers that list steps.
	maxScans = 16
	// maxListed limits the steps whose names and times an agent remembers.
	maxListed = 8192
)

// Reads limits the reads of one agent, and caches the names and times of steps. It is safe for concurrent use.
type Reads struct {
	slots, scans *semaphore.Weighted
	slotsOfQueue sync.Map // queue name -> *semaphore.Weighted

	mu     sync.Mutex
	listed map[string]storedStep // by subject, without values; a stored step never changes
}

// NewReads returns the state that the stores on one connection share.
func NewReads() *Reads {
	return &Reads{slots: semaphore.NewWeighted(maxValuesInFlight), scans: semaphore.NewWeighted(maxScans), listed: map[string]storedStep{}}
}

// storedStep is a step with its position in the stream.
type storedStep struct {
	api.Step
	seq uint64
}

func inStoredOrder(stored []storedStep) []api.Step {
	slices.SortFunc(stored, func(a, b storedStep) int { return cmp.Compare(a.seq, b.seq) })
	steps := make([]api.Step, len(stored))
	for i := range stored {
		steps[i] = stored[i].Step
	}
	return steps
}

// remember caches a step that was read without its value.
func (r *Reads) remember(m *wire.Stored) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.listed) >= maxListed {
		clear(r.listed)
	}
	r.listed[strings.Clone(m.Subject)] = stepOf(m)
}

// recall returns the cached steps among the given subjects, and the other subjects.
func (r *Reads) recall(subjects []string) (known []storedStep, missing []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range subjects {
		if step, ok := r.listed[subject]; ok {
			known = append(known, step)
		} else {
			missing = append(missing, subject)
		}
	}
	return known, missing
}

func (s *Store) reads() *Reads {
	if s.Reads == nil {
		return NewReads()
	}
	return s.Reads
}

// Read returns all steps of the owner, in the order in which they were stored. If one is damaged, the error wraps
// [wire.ErrUnreadable].
func (s *Store) Read(ctx context.Context, o Owner) ([]api.Step, error) {
	subjects, err := s.subjects(ctx, s.subject(stepToken, o.Key, o.Job(), "*"))
	if err != nil {
		return nil, err
	}
	stored, err := s.fetch(ctx, subjects)
	return inStoredOrder(stored), err
}

// fetch reads the steps with the given subjects. It takes all of its slots at once, so that many readers finish one after
// another instead of each holding half of its values in memory.
func (s *Store) fetch(ctx context.Context, subjects []string) ([]storedStep, error) {
	if len(subjects) == 0 {
		return nil, nil
	}
	shared, parallel := s.reads(), min(len(subjects), maxParallelRequests)
	own, _ := shared.slotsOfQueue.LoadOrStore(s.Queue, semaphore.NewWeighted(maxValuesPerQueue))
	for _, slots := range []*semaphore.Weighted{own.(*semaphore.Weighted), shared.slots} {
		if err := slots.Acquire(ctx, int64(parallel)); err != nil {
			return nil, err
		}
		defer slots.Release(int64(parallel))
	}
	stored := make([]storedStep, len(subjects))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallel)
	for i, subject := range subjects {
		reads.Go(func() error {
			m, err := s.Wire.Read(ctx, s.stream(), wire.Look{Last: subject})
			if m == nil {
				return cmp.Or(err, ErrVanished)
			}
			stored[i] = stepOf(m)
			return nil
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return stored, nil
}

// List is like [Store.Read], but returns no values, and normally reads none.
func (s *Store) List(ctx context.Context, o Owner) ([]api.Step, error) {
	filter, cache := s.subject(stepToken, o.Key, o.Job(), "*"), s.reads()
	subjects, err := s.subjects(ctx, filter)
	if err != nil {
		return nil, err
	}
	known, missing := cache.recall(subjects)
	if len(missing) > 0 {
		s.scanHeaders(ctx, filter, cache)
		known, missing = cache.recall(subjects)
	}
	rest, err := s.fetch(ctx, missing)
	if err != nil {
		return nil, err
	}
	for i := range rest {
		rest[i].Value = nil
	}
	return inStoredOrder(append(known, rest...)), nil
}

// scanHeaders caches the steps that match the filter. Only a consumer can read headers without values. It may lag or
// fail, so the caller must read the steps that are still missing.
func (s *Store) scanHeaders(ctx context.Context, filter string, cache *Reads) {
	if cache.scans.Acquire(ctx, 1) != nil {
		return
	}
	defer cache.scans.Release(1)
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	_ = s.Wire.Scan(ctx, s.stream(), jetstream.ConsumerConfig{FilterSubject: filter}, api.MaxSteps, cache.remember)
}
