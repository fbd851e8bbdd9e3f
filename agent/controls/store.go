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
	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/fairshare"
)

const (
	// writeAttempts is how often a write whose outcome is unknown is made. Repeating one is safe.
	writeAttempts = 3
	// writeTimeout is longer than all tries take.
	writeTimeout = 10 * time.Second
)

// Bucket is what a store needs of the coordination bucket. [bucket.Bucket] is one. A write that is confirmed is shown to
// subscribers before it returns.
type Bucket interface {
	// Subscribe calls f with every record under a prefix and with every later change, in order for each record. f does not
	// block and does not call the bucket.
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

// durableBucket is a [Bucket] whose deletions can be made to outlast a crash of NATS. bucket.Bucket is one.
type durableBucket interface {
	KeepDeleted(prefixes ...string)
}

// Store is one agent's view of what is set, and its way to set something. It is safe for several goroutines.
type Store struct {
	bucket Bucket
	agent  string
	log    hclog.Logger
	follow func(queue string)
	known  atomic.Bool // what was set before this agent started has been told
	// queues has, by name, what Queue returns: a func() api.QueueControls. It is nil from a change, of which follow is told, until
	// somebody asks.
	queues sync.Map
}

// New makes a store. follow is told of each queue for which something is set already, as soon as the bucket shows it, and then whenever
// that changes; of several changes once, until it has asked for them by Queue. It must not block, nor call the store or the bucket.
func New(b Bucket, agent string, log hclog.Logger, follow func(queue string)) *Store {
	s := &Store{bucket: b, agent: agent, log: log, follow: follow}
	if durable, ok := b.(durableBucket); ok {
		durable.KeepDeleted(pausePrefix, weightPrefix, planPrefix)
	}
	b.Subscribe(pausePrefix, s.recordChanged)
	b.Subscribe(weightPrefix, s.recordChanged)
	return s
}

// recordChanged tells of a record that has changed.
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

// Known ends the start: this agent knows everything that was set before. It logs that in one line, and later changes one
// by one. Call it once.
func (s *Store) Known() {
	s.known.Store(true)
	pauses, weights, queues := s.bucket.List(pausePrefix), s.bucket.List(weightPrefix), 0
	for _, e := range pauses {
		if strings.Count(e.Key, ".") == 1 {
			queues++
		}
	}
	if len(pauses)+len(weights) > 0 {
		s.log.Info("operators set these controls before this agent started", "paused_queues", queues, "paused_keys", len(pauses)-queues, "weights", len(weights))
	}
}

// logChange logs a change.
func (s *Store) logChange(c Control, isWeight, set bool) {
	log, begins, ends := s.log.With("queue", c.Queue), "the queue is paused: no jobs are delivered", "the queue is resumed"
	if c.Key != nil {
		log, begins, ends = log.With("key", *c.Key), "a tenant is paused: its jobs are not delivered", "a tenant is resumed"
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

// Queue returns what is set for a queue. Its slices are shared: do not change them.
func (s *Store) Queue(name string) api.QueueControls {
	have, _ := s.queues.Load(name)
	look, ok := have.(func() api.QueueControls)
	if !ok {
		look = sync.OnceValue(func() api.QueueControls { return s.loadQueue(name) })
		s.queues.Store(name, look) // before it looks: what changes meanwhile makes it old
	}
	return look()
}

// loadQueue reads what is set for a queue. It costs in proportion to all that is in the bucket.
func (s *Store) loadQueue(name string) (q api.QueueControls) {
	for _, e := range append(s.bucket.List(pausePrefix+name), s.bucket.List(weightPrefix+name)...) { // sorted below
		c, err := decodeControl(e)
		switch {
		case err != nil || c.Queue != name:
		case c.Key == nil:
			q.Paused = &c.Said
		case c.Weight > 0:
			q.Weights = append(q.Weights, api.SetWeight{Key: *c.Key, Weight: float64(c.Weight) / 1000, Said: c.Said})
		default:
			q.PausedKeys = append(q.PausedKeys, api.PausedKey{Key: *c.Key, Said: c.Said})
		}
	}
	slices.SortFunc(q.PausedKeys, func(a, b api.PausedKey) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(q.Weights, func(a, b api.SetWeight) int { return cmp.Compare(a.Key, b.Key) })
	return q
}

// Get returns what a record says, and whether it sets anything.
func (s *Store) Get(record string) (Control, bool) {
	e, there := s.bucket.Get(record)
	c, err := decodeControl(e)
	return c, there && err == nil
}

// Set writes the record of a pause, or of a weight above 0, and blocks until that is stored. The error wraps [ErrNoRoom] or one of
// the broker's; with [wire.ErrOutcomeUnknown] it may have been stored.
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
	v.Said = api.Said{Agent: s.agent, At: time.Now().UTC().Truncate(time.Millisecond)}
	text, _ := json.Marshal(v) // cannot fail: strings, a number and a time
	return v.Said, writeWithRetry(ctx, func(ctx context.Context) error {
		_, err := s.bucket.Put(ctx, record, text)
		return err
	})
}

// Unset takes what a record sets back, and blocks until that is stored. What is not set stays so. Errors are as of [Store.Set].
func (s *Store) Unset(ctx context.Context, record string) error {
	if errors.Is(s.checkCapacity(ctx, record), ErrNoRoom) {
		return nil // it is not set, and the marker of its deletion would take room
	}
	return writeWithRetry(ctx, func(ctx context.Context) error { return s.bucket.Delete(ctx, record) })
}

// writeWithRetry writes until the outcome is known, three times at most.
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
