package legacy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

const (
	// preJournalAgents is the problem code of a queue that this agent cannot lead yet, because of agents that predate
	// the journal.
	preJournalAgents = "pre_journal_agents"
	// takeoverInterval is the time between two attempts to take over a queue from old agents.
	takeoverInterval = 500 * time.Millisecond
	// takeoverTimeout limits the duration of a migration, which has to read every job that has failed before.
	takeoverTimeout = 10 * time.Minute
)

// Host is what a [Takeover] needs from the agent.
type Host interface {
	// Definitions returns the current definitions of the agent's queues.
	Definitions() []config.Queue
	// Coordination returns the agent's current coordination settings.
	Coordination() config.Coordination
	// Connected reports whether NATS can be reached.
	Connected() bool
	// EnsureStreams makes a queue's streams match its definition, as far as the agent may change them.
	EnsureStreams(ctx context.Context, def config.Queue) error
	// Bar prevents the agent from leading a queue, with err as the explanation. A nil err allows it to lead again.
	Bar(queue, reason string, err error)
}

// Takeover prevents an agent from leading a queue until all agents that predate the journal have stopped, and their
// records are migrated. In a fleet without such agents, it sends no requests.
type Takeover struct {
	host    Host
	store   Store
	fleet   Fleet
	log     hclog.Logger
	changed chan struct{} // written when a record of an old agent has changed, read by Run

	mu     sync.Mutex
	barred map[string]bool // by queue
}

// NewTakeover returns a Takeover that watches the heartbeats and attempt records of old agents. Call [Takeover.Run]
// afterwards.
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

// Guard prevents this agent from leading a queue that old agents still serve, or whose old records have not been
// migrated. It reports whether leading is prevented. It must be called before this agent first leads the queue.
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

// Run takes over queues from old agents once those agents have stopped. It tries whenever a record of an old agent
// changes, and keeps retrying while this agent is prevented from leading any queue. It returns when ctx ends.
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

// tryTakeovers makes one attempt to take over the queues that this agent cannot lead because of old agents. It deletes
// the heartbeats of the old agents that have gone silent. It then migrates each such queue that no old agent serves any
// more. It returns true only if there was no such queue when the call began.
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
		t.fleet.ResetTimers(time.Now())
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, takeoverTimeout)
	defer cancel()
	for _, key := range t.fleet.StaleKeys(time.Now(), t.host.Coordination().StaleAfter) {
		if err := t.store.Bucket.Delete(ctx, key); err != nil {
			t.log.Warn("the heartbeat of a silent agent cannot be removed; trying again", "key", key, "error", err)
			t.fleet.ResetTimers(time.Now())
			return false
		}
	}
	for _, def := range barred {
		if len(t.fleet.Serving(def.Name)) == 0 {
			t.release(def.Name, t.migrate(ctx, def))
		}
	}
	return false // the next call confirms the result
}

// isBucketCurrent reports whether the agent's copy of the coordination bucket is up to date. With a stale copy, every
// old agent would seem to have stopped.
func (t *Takeover) isBucketCurrent() bool {
	select {
	case <-t.store.Bucket.Loaded():
		return t.store.Bucket.Blind() == nil
	default:
		return false
	}
}

// migrate prepares a queue for its first leader after old agents have served it. It restores the configured settings of
// the queue's streams. If this agent is allowed to lead, it also moves the old agents' attempt records into the
// journal.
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

// release records the outcome of a queue's migration. If the error is nil, this agent is now allowed to lead the queue.
// Otherwise the error is reported as the reason why it cannot lead. release does nothing if an old agent has started to
// serve the queue in the meantime.
func (t *Takeover) release(queue string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.fleet.Serving(queue)) == 0 {
		t.barred[queue] = err != nil
		t.host.Bar(queue, preJournalAgents, err)
	}
}
