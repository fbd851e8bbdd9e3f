package legacy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

const (
	// preJournalAgents is the problem of a queue that cannot be taken over from agents without a journal yet.
	preJournalAgents = "pre_journal_agents"
	// takeoverInterval is the time between two tries to take such a queue over.
	takeoverInterval = 500 * time.Millisecond
	// takeoverTimeout bounds one migration, which reads each job that has failed before.
	takeoverTimeout = 10 * time.Minute
)

// Host is the agent that takes queues over.
type Host interface {
	// Definitions returns the queues in force.
	Definitions() []config.Queue
	// Coordination returns the agent's present settings.
	Coordination() config.Coordination
	// Connected reports whether NATS can be reached.
	Connected() bool
	// EnsureStreams makes a queue's streams match its definition, as far as the agent may change them.
	EnsureStreams(ctx context.Context, def config.Queue) error
	// Bar keeps the agent from leading a queue because of err. A nil error lifts the bar.
	Bar(queue, reason string, err error)
}

// Takeover keeps an agent from leading a queue until the agents that predate the journal are gone and their records are migrated.
// In a fleet without them it sends no request.
type Takeover struct {
	host    Host
	store   Store
	fleet   Fleet
	log     hclog.Logger
	changed chan struct{} // written when a record of an old agent has changed, read by Run

	mu     sync.Mutex
	barred map[string]bool // by queue
}

// NewTakeover starts to follow the records of old agents. Call [Takeover.Run] afterwards.
func NewTakeover(host Host, store Store, log hclog.Logger) *Takeover {
	t := &Takeover{host: host, store: store, log: log, changed: make(chan struct{}, 1), barred: map[string]bool{}}
	t.store.Bucket.Subscribe(HeartbeatPrefix, func(e bucket.Entry) {
		if t.fleet.Observe(time.Now(), e) {
			loop.Signal(t.changed)
		}
	})
	t.store.Bucket.Subscribe(AttemptsPrefix, func(bucket.Entry) { loop.Signal(t.changed) })
	return t
}

// Guard bars a queue that has old agents or their records, and reports whether it is barred. It must be called before this agent first
// leads the queue.
func (t *Takeover) Guard(queue string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	var why error
	if old := t.fleet.Serving(queue); len(old) > 0 {
		why = fmt.Errorf("agent %s runs an older release of Fairlead. Sharing the queue with that agent would run jobs twice. This agent waits until all such older agents (%d) have stopped", old[0], len(old))
	} else if !t.barred[queue] && t.host.Coordination().Lead && t.store.Pending(queue) {
		why = errors.New("the agent is migrating the retry state that an earlier release stored")
	}
	if why != nil {
		if !t.barred[queue] {
			loop.Signal(t.changed)
		}
		t.barred[queue] = true
		t.host.Bar(queue, preJournalAgents, why)
	}
	return t.barred[queue]
}

// Run reviews the queues after each change, and repeatedly while one is barred, until ctx ends.
func (t *Takeover) Run(ctx context.Context) {
	for {
		select {
		case <-t.changed:
		case <-ctx.Done():
			return
		}
		for !t.tryTakeovers(ctx) {
			select {
			case <-time.After(takeoverInterval):
			case <-ctx.Done():
				return
			}
		}
	}
}

// tryTakeovers takes over the queues that it can, and reports whether none is left.
func (t *Takeover) tryTakeovers(ctx context.Context) (done bool) {
	var barred []config.Queue
	for _, def := range t.host.Definitions() {
		if t.Guard(def.Name) {
			barred = append(barred, def)
		}
	}
	if len(barred) == 0 {
		return true
	}
	if !t.host.Connected() || !t.isBucketCurrent() {
		t.fleet.Excuse(time.Now())
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, takeoverTimeout)
	defer cancel()
	for _, key := range t.fleet.Silent(time.Now(), t.host.Coordination().StaleAfter) {
		if err := t.store.Bucket.Delete(ctx, key); err != nil {
			t.log.Warn("the heartbeat of a silent agent cannot be removed; trying again", "key", key, "error", err)
			t.fleet.Excuse(time.Now())
			return false
		}
	}
	for _, def := range barred {
		if len(t.fleet.Serving(def.Name)) == 0 {
			t.release(def.Name, t.migrate(ctx, def))
		}
	}
	return false // the next review confirms it
}

// isBucketCurrent reports whether the agent's copy of the bucket is current. Otherwise every old agent would seem silent.
func (t *Takeover) isBucketCurrent() bool {
	select {
	case <-t.store.Bucket.Loaded():
		return t.store.Bucket.Blind() == nil
	default:
		return false
	}
}

func (t *Takeover) migrate(ctx context.Context, def config.Queue) error {
	// An old agent changes the stream to its own settings when it starts.
	err := t.host.EnsureStreams(ctx, def)
	if err == nil && t.host.Coordination().Lead {
		err = t.store.Migrate(ctx, def.Name)
	}
	if err != nil {
		return fmt.Errorf("the data of an earlier release cannot be migrated yet: %w", err)
	}
	return nil
}

// release lifts the bar after a migration, or gives its error as the reason.
func (t *Takeover) release(queue string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.fleet.Serving(queue)) == 0 {
		t.barred[queue] = err != nil
		t.host.Bar(queue, preJournalAgents, err)
	}
}
