package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

const (
	// minHeartbeatGap is the least time between two heartbeats.
	minHeartbeatGap = 100 * time.Millisecond
	// maxPeerInterval bounds what a peer's heartbeat can say of when the next one comes.
	maxPeerInterval = time.Hour
	// heartbeatTTL is how long the record of a dead agent stays. It is longer than NATS is away at a time, so that live ones are not taken for
	// dead afterwards.
	heartbeatTTL = 6 * time.Hour
	// deleteAttempts is how often the deletion of the heartbeat is tried.
	deleteAttempts = 3
)

// Config configures a group.
type Config struct {
	Agent       string        // this agent's id
	Boot        string        // unique to this run of the agent
	Interval    time.Duration // between two heartbeats
	StaleAfter  time.Duration // how long a peer's record may stay unchanged before the peer counts as gone
	Capsules    []config.Capsule
	Definitions []config.Queue
	// Duplicate is called with an error that wraps [ErrDuplicateAgent] when another live agent has this one's id and was there first. This
	// agent is to be stopped then; it is invisible to others already. It must not block, nor call the group.
	Duplicate func(error)
	Logger    hclog.Logger
}

// Capsule is a capsule of an agent as others see it.
type Capsule struct {
	Name             string   `json:"name"`
	Queues           []string `json:"queues"`
	ConsumerPriority int      `json:"consumer_priority"`
	Demand           bool     `json:"demand"`            // an app uses it
	Failing          bool     `json:"failing,omitempty"` // which dies again and again with what it gets
}

// Peer is a capsule of a live agent.
type Peer struct {
	Agent string
	Capsule
	Age time.Duration // how long ago its record changed, or the relay vouched for it, by this agent's clock
}

// Group is this agent's place among the others. All methods can be called from several goroutines.
type Group struct {
	bucket   Bucket
	cfg      Config
	log      hclog.Logger
	key      string // of this agent's heartbeat
	replaces func(own stamp, d *definition, carried, outranked bool) bool

	// Each is written when its goroutine has something to do.
	heartbeatDue, notifyDue chan struct{}

	ready       chan struct{} // closed when Start has an answer: decided, duplicate or ending
	answerStart func()        // closes ready
	work        sync.WaitGroup
	stop        sync.Once

	mu        sync.Mutex
	end       context.CancelFunc // nil before Start
	stopping  bool               // Stop was called
	stopErr   error              // how it ended
	listeners []func(queues []string)

	own        []ownQueue
	capsules   []Capsule
	generation int    // raised by each reload, and when the watch widens
	wrote      bool   // there may be a heartbeat
	born       uint64 // revision of the first stored heartbeat
	foreign    bool   // the record under this agent's id is another one's, or a predecessor's
	duplicate  error  // another agent has this id

	peers   map[string]*peer       // by record
	inForce map[string]*definition // by queue, also of queues that this agent does not have
	parts   map[string][]byte      // of large definitions, by record
	relay   relay
	known   bool // everything was seen at least once
	decided bool // the definitions in force were known once

	usableAt time.Time // when the bucket was last known to work for this agent
	lastErr  error     // why it did not last time; nil: it did
	unusable bool      // usableAt was too long ago, and that was logged
}

// New makes a group. It writes nothing before Start.
func New(b Bucket, cfg Config) *Group {
	due := func() chan struct{} { return make(chan struct{}, 1) }
	g := &Group{
		bucket: b, cfg: cfg, log: cfg.Logger, key: heartbeatPrefix + cfg.Agent, replaces: replaces,
		heartbeatDue: due(), notifyDue: due(), ready: make(chan struct{}),
		peers: map[string]*peer{}, inForce: map[string]*definition{}, parts: map[string][]byte{},
		relay: relay{due: due(), changes: map[string]*change{}},
	}
	g.answerStart = sync.OnceFunc(func() { close(g.ready) })
	for _, c := range cfg.Capsules {
		g.capsules = append(g.capsules, Capsule{Name: c.Name, Queues: c.Queues, ConsumerPriority: c.ConsumerPriority})
	}
	g.Reload(cfg.Definitions)
	b.Subscribe(heartbeatPrefix, g.recordChanged)
	b.Subscribe(digestKey, g.digestChanged)
	b.Subscribe(partPrefix, g.partChanged)
	b.Subscribe(definitionPrefix, g.recordChanged)
	return g
}

// Start announces this agent and returns nil when it is known which definitions are in force. When ctx ends before, it
// returns an error that wraps [ErrUndecided] and says why: the group works all the same, and goes on deciding. When another
// agent turns out to have this one's id the error wraps [ErrDuplicateAgent], after Stop it is [ErrStopped].
func (g *Group) Start(ctx context.Context) error {
	g.mu.Lock()
	if g.end == nil && !g.stopping {
		var running context.Context
		running, g.end = context.WithCancel(context.Background())
		g.usableAt = time.Now()
		g.work.Go(func() { g.runHeartbeats(running) })
		g.work.Go(func() { g.runRelay(running) })
		g.work.Go(func() { g.runNotifications(running) })
	}
	g.mu.Unlock()
	select {
	case <-g.ready:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.duplicate != nil:
		return g.duplicate
	case g.stopping:
		return ErrStopped
	case g.decided:
		return nil
	case g.lastErr != nil:
		return fmt.Errorf("%w: %w: %w", ErrUndecided, ctx.Err(), g.lastErr)
	}
	return fmt.Errorf("%w: %w", ErrUndecided, ctx.Err())
}

// Stop deletes this agent's heartbeat, so that the others act at once, and waits until all is done. It returns an error
// that wraps [ErrHeartbeatLeft] when that was not possible before ctx ended. It can be called again, with the same
// answer, and without Start.
func (g *Group) Stop(ctx context.Context) error {
	g.stop.Do(func() {
		g.mu.Lock()
		g.stopping = true
		end := g.end
		g.mu.Unlock()
		if end != nil {
			end()
			g.work.Wait()
			g.stopErr = g.deleteHeartbeat(ctx)
		}
		g.answerStart()
	})
	return g.stopErr
}

// SetDemand sets whether an app uses a capsule. Others are told at once, but not more often than ten times a second.
func (g *Group) SetDemand(capsule string, demand bool) {
	g.setCapsule(capsule, func(c *Capsule) { c.Demand = demand })
}

// SetFailing notes whether a capsule's app dies again and again with the messages that it gets. The other agents are told, as with
// demand.
func (g *Group) SetFailing(capsule string, failing bool) {
	g.setCapsule(capsule, func(c *Capsule) { c.Failing = failing })
}

func (g *Group) setCapsule(name string, change func(*Capsule)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.capsules {
		if g.capsules[i].Name == name {
			change(&g.capsules[i])
		}
	}
	loop.Signal(g.heartbeatDue)
	loop.Signal(g.notifyDue)
}

// Definition returns the definition of a queue that holds here now. Its slices and maps are shared: do not change them.
func (g *Group) Definition(queue string) (config.Queue, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, o := range g.own {
		if o.Name == queue {
			return g.inUseLocked(o), true
		}
	}
	return config.Queue{}, false
}

// Definitions returns the definitions that hold here now, in the order of this agent's file.
func (g *Group) Definitions() []config.Queue {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := make([]config.Queue, 0, len(g.own))
	for _, o := range g.own {
		list = append(list, g.inUseLocked(o))
	}
	return list
}

// Peers returns the capsules of the other live agents, by agent.
func (g *Group) Peers() (list []Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.peers { // sorted below
		for _, c := range p.heartbeat.Capsules {
			if p.live {
				list = append(list, Peer{p.heartbeat.Agent, c, time.Since(p.changed)})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Peer) int { return strings.Compare(a.Agent, b.Agent) })
	return list
}

// IgnoresSchedules reports whether a live peer is too old to run the schedules that were set through the API.
func (g *Group) IgnoresSchedules(agent string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.peers { // only one has this id
		if p.live && p.heartbeat.Agent == agent {
			return !p.heartbeat.Schedules
		}
	}
	return false
}

// Rivals lists the capsules that also work on a queue: the live capsules with an app that serve it, of this agent and of others, but
// for one of this agent. An app that dies again and again with what it gets counts for nothing beside one that is well. behind says
// that this is so of the given capsule's.
func (g *Group) Rivals(queue, capsule string) (rivals []Peer, behind bool) {
	all := g.Peers()
	g.mu.Lock()
	for _, c := range g.capsules {
		all = append(all, Peer{Agent: g.cfg.Agent, Capsule: c})
	}
	g.mu.Unlock()
	all = slices.DeleteFunc(all, func(p Peer) bool { return !p.Demand || !slices.Contains(p.Queues, queue) })
	well := slices.ContainsFunc(all, func(p Peer) bool { return !p.Failing })
	for _, p := range all {
		down := p.Failing && well
		if p.Agent == g.cfg.Agent && p.Name == capsule {
			behind = down
		} else if !down {
			rivals = append(rivals, p)
		}
	}
	return rivals, behind
}

// Notify has f called after every change, when the new state can be read, with the queues of which another definition holds now. It
// is called from one goroutine and must not block, nor call Stop.
func (g *Group) Notify(f func(queues []string)) {
	g.mu.Lock()
	g.listeners = append(g.listeners, f)
	g.mu.Unlock()
}

// runNotifications tells listeners of changes until ctx ends.
func (g *Group) runNotifications(ctx context.Context) {
	told, warned := map[string]string{}, []string(nil)
	for _, q := range g.cfg.Definitions {
		told[q.Name] = q.Hash()
	}
	for sleep(ctx, g.notifyDue, time.Hour) {
		var queues []string
		g.mu.Lock()
		for _, q := range g.own {
			if hash := g.hashInUseLocked(q); told[q.Name] != hash {
				told[q.Name] = hash
				queues = append(queues, q.Name)
			}
		}
		for _, queue := range queues {
			if d := g.inForce[queue]; d != nil {
				g.log.Info("the definition of a queue has changed", "queue", queue, "revision", d.stamp.Revision, "set_by", d.setBy)
			}
		}
		listeners, warnings := g.listeners, g.differencesLocked()
		g.mu.Unlock()
		for _, w := range warnings {
			if !slices.Contains(warned, w) {
				g.log.Warn(w)
			}
		}
		warned = warnings
		for _, f := range listeners {
			f(queues)
		}
	}
}

// Reload replaces the file's definitions. It returns before that is known to others: Notify tells what
// comes of it. A changed definition holds once it is in force.
func (g *Group) Reload(defs []config.Queue) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.own = nil
	for _, q := range defs {
		g.own = append(g.own, ownQueue{q, stampOf(q), sync.OnceValue(func() []byte { return encodeDefinition(q, g.cfg.Agent) })})
	}
	g.generation++
	loop.Signal(g.heartbeatDue)
	loop.Signal(g.notifyDue)
}

// recordBucketResult notes whether the bucket could be used. Time in which it could not does not count against others: they had no way to be
// heard either, or this agent was paused. One lost write is no such time.
func (g *Group) recordBucketResult(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	silence := now.Sub(g.usableAt)
	long := silence > max(g.cfg.StaleAfter/2, 2*g.cfg.Interval)
	before := g.unusable
	g.lastErr, g.unusable = err, err != nil && (before || long)
	if err != nil {
		if g.unusable && !before {
			g.log.Warn("the coordination bucket cannot be used; using the last known state of other agents", "error", err)
		}
		return
	}
	if before {
		g.log.Info("the coordination bucket can be used again")
	}
	g.usableAt = now
	if long && g.relay.following {
		g.relay.agreedAt = now
	}
	for _, p := range g.peers { // each by itself
		if long {
			p.changed = now.Add(-max(now.Sub(p.changed)-silence, 0))
		}
	}
}

// backoff is the pause after a failure.
func (g *Group) backoff() time.Duration {
	d := min(g.cfg.Interval, time.Second)
	return d/2 + jitter(d/2)
}
