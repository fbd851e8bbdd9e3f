package controls

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// writeAttempts is the maximum number of attempts for a write whose outcome is unknown. Repeating a write is safe.
	writeAttempts = 3
	// writeTimeout is the deadline for all attempts of one write together. It is longer than they take.
	writeTimeout = 10 * time.Second
)

// Bucket is the interface through which a [Store] uses the coordination bucket. [bucket.Bucket] implements it. A write
// method that succeeds has notified the subscribers by the time it returns.
type Bucket interface {
	// Subscribe calls f with every record under a prefix, and with every later change, in order for each record. f must
	// not block or call the bucket.
	Subscribe(prefix string, f func(bucket.Entry))
	// Get returns a record.
	Get(key string) (bucket.Entry, bool)
	// List returns the records under a prefix.
	List(prefix string) []bucket.Entry
	// Put writes a record.
	Put(ctx context.Context, key string, value []byte) (revision uint64, err error)
	// Delete removes a record.
	Delete(ctx context.Context, key string) error
}

// durableBucket is a [Bucket] that can make deletions survive a crash of NATS. bucket.Bucket implements it.
type durableBucket interface {
	KeepDeleted(prefixes ...string)
}

// Store reads and writes the operators' pauses, weights and plans for one agent. It is safe for concurrent use.
type Store struct {
	bucket Bucket
	agent  string
	log    hclog.Logger
	follow func(queue string)
	known  atomic.Bool // the controls from before this agent's start have been loaded
	// queues caches the result of Queue by queue name, as a func() api.QueueControls. A change sets the entry to nil
	// and calls follow. The entry stays nil until the next call of Queue.
	queues sync.Map
}

// New returns a store that watches the bucket. It calls the callback with the name of each queue that already has a
// pause or a weight, and again when a queue's pauses or weights change.
//
// After reporting a queue, the store does not report that queue again until [Store.Queue] has been called for it. The
// callback must not block, and must not call the store or the bucket.
func New(b Bucket, agent string, log hclog.Logger, follow func(queue string)) *Store {
	s := &Store{bucket: b, agent: agent, log: log, follow: follow}
	if durable, ok := b.(durableBucket); ok {
		durable.KeepDeleted(pausePrefix, kindPrefix, schedulePrefix, weightPrefix, planPrefix)
	}
	b.Subscribe(pausePrefix, s.recordChanged)
	b.Subscribe(kindPrefix, s.recordChanged)
	b.Subscribe(schedulePrefix, s.recordChanged)
	b.Subscribe(weightPrefix, s.recordChanged)
	return s
}

// recordChanged is called when a pause or a weight changes in the bucket. It logs the change, and invalidates the
// cached pauses and weights of the queue. It then notifies the store's callback, unless the queue has an earlier change
// that nobody has read yet.
func (s *Store) recordChanged(e bucket.Entry) {
	c, err := decodeControl(e)
	switch {
	case errors.Is(err, errName), err != nil && !e.Deleted:
		s.log.Warn("a record in the coordination bucket has no effect", "record", e.Key, "error", err)
	case s.known.Load():
		s.logChange(c, strings.HasPrefix(e.Key, weightPrefix), !e.Deleted)
	}
	if before, known := s.queues.Swap(c.Queue, nil); before != nil || !known {
		s.follow(c.Queue)
	}
}

// Known tells the store that the bucket's initial contents have been loaded. The store then logs one summary line for
// the existing pauses and weights, and logs each later change individually. Call Known once.
func (s *Store) Known() {
	s.known.Store(true)
	pauses, weights, queues := s.bucket.List(pausePrefix), s.bucket.List(weightPrefix), 0
	for _, e := range pauses {
		if strings.Count(e.Key, ".") == 1 {
			queues++
		}
	}
	if kinds := len(s.bucket.List(kindPrefix)); len(pauses)+len(weights)+kinds > 0 {
		s.log.Info("operators set these controls before this agent started", "paused_queues", queues, "paused_keys", len(pauses)-queues, "weights", len(weights), "paused_kinds", kinds)
	}
	if schedules := len(s.bucket.List(schedulePrefix)); schedules > 0 {
		s.log.Info("operators paused schedules before this agent started", "paused_schedules", schedules)
	}
}

// logChange logs that a pause or a weight was set or removed. The last argument is false for a removal.
func (s *Store) logChange(c Control, isWeight, set bool) {
	log, begins, ends := s.log.With("queue", c.Queue), "the queue is paused: no jobs are delivered", "the queue is resumed"
	if c.Key != nil {
		log, begins, ends = log.With("key", *c.Key), "a tenant is paused: its jobs are not delivered", "a tenant is resumed"
	}
	if c.Kind != "" {
		log, begins, ends = log.With("kind", c.Kind), "a kind is paused: its jobs are not delivered", "a kind is resumed"
	}
	if c.schedule != "" {
		log, begins, ends = log.With("schedule", c.schedule), "a schedule is paused: it publishes no jobs", "a schedule is no longer paused"
	}
	if isWeight {
		begins, ends = "the weight of a tenant is overridden", "the weight of a tenant is no longer overridden"
	}
	if !set {
		log.Info(ends)
		return
	}
	if c.Agent != "" {
		log = log.With("through_agent", c.Agent, "at", c.At.UTC().Format(time.RFC3339))
	}
	if c.Weight > 0 {
		log = log.With("weight", c.Weight.String())
	}
	log.Info(begins)
}

// Queue returns the pauses and weight overrides of a queue. The result's slices are shared, so do not modify them.
func (s *Store) Queue(name string) api.QueueControls {
	have, _ := s.queues.Load(name)
	look, ok := have.(func() api.QueueControls)
	if !ok {
		look = sync.OnceValue(func() api.QueueControls { return s.loadQueue(name) })
		s.queues.Store(name, look) // stored before loading, so that a concurrent change invalidates it
	}
	return look()
}

// loadQueue reads a queue's pauses and weight overrides from this agent's in-memory copy of the bucket. Its cost is
// proportional to the number of records in the whole bucket.
func (s *Store) loadQueue(name string) (q api.QueueControls) {
	list := func(prefix string) []bucket.Entry { return s.bucket.List(prefix + name) }
	for _, e := range slices.Concat(list(pausePrefix), list(kindPrefix), list(schedulePrefix), list(weightPrefix)) { // sorted below
		c, err := decodeControl(e)
		switch {
		case err != nil || c.Queue != name:
		case c.schedule != "":
			q.PausedSchedules = append(q.PausedSchedules, api.PausedSchedule{Name: c.schedule, Key: *c.Key, From: cmp.Or(c.from, api.ScheduleFromAPI), Said: c.Said})
		case c.Kind != "":
			q.PausedKinds = append(q.PausedKinds, api.PausedKind{Kind: c.Kind, Said: c.Said})
		case c.Key == nil:
			q.Paused = &c.Said
		case c.Weight > 0:
			q.Weights = append(q.Weights, api.SetWeight{Key: *c.Key, Weight: float64(c.Weight) / 1000, Said: c.Said})
		default:
			q.PausedKeys = append(q.PausedKeys, api.PausedKey{Key: *c.Key, Said: c.Said})
		}
	}
	slices.SortFunc(q.PausedKeys, func(a, b api.PausedKey) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(q.PausedKinds, func(a, b api.PausedKind) int { return cmp.Compare(a.Kind, b.Kind) })
	slices.SortFunc(q.PausedSchedules, func(a, b api.PausedSchedule) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Name, b.Name))
	})
	slices.SortFunc(q.Weights, func(a, b api.SetWeight) int { return cmp.Compare(a.Key, b.Key) })
	return q
}

// Get returns the pause, weight or plan that the named record stores. It returns false if the record is missing or
// invalid.
func (s *Store) Get(record string) (Control, bool) {
	e, there := s.bucket.Get(record)
	c, err := decodeControl(e)
	return c, there && err == nil
}

// Set stores a pause or a weight in the named record, and blocks until the write is confirmed. Pass a weight of 0 for a
// pause. The error wraps [ErrNoRoom] or one of the broker's errors. After [wire.ErrOutcomeUnknown], the record might
// have been stored.
func (s *Store) Set(ctx context.Context, record string, w fairshare.Weight) (api.Said, error) {
	var v value
	if w > 0 {
		v.Weight = json.Number(w.String())
	}
	return s.put(ctx, record, v)
}

func (s *Store) put(ctx context.Context, record string, v value) (api.Said, error) {
	if err := s.checkCapacity(ctx, record); err != nil {
		return api.Said{}, err
	}
	by, _ := AuthorOf(ctx)
	v.Said = api.Said{Agent: s.agent, At: time.Now().UTC().Truncate(time.Millisecond), By: by.Name, Reason: by.Reason}
	text, _ := json.Marshal(v) // cannot fail: strings, a number and a time
	return v.Said, writeWithRetry(ctx, func(ctx context.Context) error {
		_, err := s.bucket.Put(ctx, record, text)
		return err
	})
}

// Unset removes the pause, weight or plan in the named record, and blocks until the deletion is stored. If the record
// does not exist, Unset has no effect. It returns the same errors as [Store.Set], except that it never returns
// [ErrNoRoom].
func (s *Store) Unset(ctx context.Context, record string) error {
	if errors.Is(s.checkCapacity(ctx, record), ErrNoRoom) {
		return nil // the record does not exist, and a delete marker would use space
	}
	return writeWithRetry(ctx, func(ctx context.Context) error { return s.bucket.Delete(ctx, record) })
}

// writeWithRetry calls the given function to perform a write, and repeats the call while the write's outcome is
// unknown. It makes at most writeAttempts calls in total.
func writeWithRetry(ctx context.Context, once func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for range writeAttempts {
		if err = once(ctx); !errors.Is(err, wire.ErrOutcomeUnknown) || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("controls: %w", err)
	}
	return nil
}
