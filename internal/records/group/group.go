package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
)

const (
	// minHeartbeatGap is the minimum time between two heartbeats.
	minHeartbeatGap = 100 * time.Millisecond
	// maxPeerInterval caps the heartbeat interval that a peer can claim in its record.
	maxPeerInterval = time.Hour
	// heartbeatTTL is how long the bucket keeps the heartbeat of a dead agent. It is longer than an outage of NATS is
	// expected to last, so that live agents are not considered dead afterwards.
	heartbeatTTL = 6 * time.Hour
	// deleteAttempts is how many times Stop tries to delete this agent's heartbeat.
	deleteAttempts = 3
)

// Config holds the settings of a [Group]: this agent's identity, the timing of its heartbeats, and what it serves.
type Config struct {
	Agent       string        // this agent's id
	Boot        string        // unique to this run of the agent
	Interval    time.Duration // the time between two heartbeats
	StaleAfter  time.Duration // how long a peer's record may stay unchanged before the peer counts as gone
	Capsules    []config.Capsule
	Definitions []config.Queue
	// Duplicate is called with an error that wraps [ErrDuplicateAgent] when another live agent has the same id and
	// started first. The caller should then stop this agent, which other agents already cannot see. Duplicate must not
	// block or call the group.
	Duplicate func(error)
	Logger    hclog.Logger
}

// Capsule describes one of an agent's capsules, a named list of queues, as announced in the agent's heartbeat.
type Capsule struct {
	Name             string   `json:"name"`
	Queues           []string `json:"queues"`
	ConsumerPriority int      `json:"consumer_priority"`
	Demand           bool     `json:"demand"`            // an app uses the capsule
	Failing          bool     `json:"failing,omitempty"` // that app keeps crashing on the jobs that it receives
	// FailsJobs is true if the app's last attempts have all failed. Unlike Failing, it moves no consumer lease, because a
	// capsule without the lease could never show that it has recovered.
	FailsJobs bool `json:"fails_jobs,omitempty"`
	// Offers lists the queues whose consumer lease the capsule leaves to others for now, because their jobs failed there.
	Offers []string `json:"offers,omitempty"`
}

// Peer identifies a live agent together with one of its capsules, which are named lists of queues that its workers
// serve.
type Peer struct {
	Agent string
	Capsule
	// Age is the time since the agent's heartbeat last changed or was confirmed by the relay, by this agent's clock.
	Age time.Duration
}

// Group is this agent's membership in the fleet. It writes the agent's heartbeats and tracks the other agents. If the
// agents' configuration files differ, it also determines which definition of each queue is in force, which means that
// all agents use it. It is safe for concurrent use.
type Group struct {
	bucket   Bucket
	cfg      Config
	log      hclog.Logger
	key      string // the key of this agent's heartbeat
	replaces func(own stamp, d *definition, carried, outranked bool) bool

	// These channels wake the heartbeat goroutine and the notification goroutine.
	heartbeatDue, notifyDue chan struct{}

	ready       chan struct{} // closed when Start can return: decided, duplicate or stopping
	answerStart func()        // closes ready
	work        sync.WaitGroup
	stop        sync.Once

	mu        sync.Mutex
	end       context.CancelFunc // nil before Start
	stopping  bool               // Stop was called
	stopErr   error              // the result of Stop
	listeners []func(queues []string)

	own        []ownQueue
	capsules   []Capsule
	generation int    // incremented by each reload, and when the watch widens
	wrote      bool   // a heartbeat may have been stored
	born       uint64 // revision of the first stored heartbeat
	foreign    bool   // the record under this agent's id was written by another process
	duplicate  error  // another agent has this id

	peers   map[string]*peer       // by heartbeat key
	inForce map[string]*definition // by queue, including queues that this agent does not have
	parts   map[string][]byte      // the chunks of large definitions, by key
	relay   relay
	known   bool // the mirror has caught up at least once
	decided bool // the definitions in force have been determined at least once

	usableAt time.Time // when the bucket was last known to work for this agent
	lastErr  error     // the error of the last write; nil if it succeeded
	unusable bool      // writes have failed for a long time, and that was logged
}

// New returns a group that watches the bucket. It writes nothing until Start is called.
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

// Start announces this agent to the others, and waits until it knows which definition of each queue all agents use. It
// can return these errors:
//
//   - [ErrUndecided], wrapped with the cause, if ctx ends first. The group still works, and keeps trying in the
//     background.
//   - [ErrDuplicateAgent], wrapped, if another agent has the same id.
//   - [ErrStopped], if Stop was called.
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

// Stop waits for the group's goroutines to end, and deletes this agent's heartbeat so that the other agents react
// immediately. If the deletion does not succeed before ctx ends, it returns an error that wraps [ErrHeartbeatLeft].
// Repeated calls return the same result. It can be called without Start.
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

// SetDemand records whether an app is using the named capsule, which is a list of queues to serve. The other agents are
// told at once, except that this agent sends at most ten updates a second.
func (g *Group) SetDemand(capsule string, demand bool) {
	g.setCapsule(capsule, func(c *Capsule) { c.Demand = demand })
}

// SetFailing records whether the app that uses the named capsule (a list of queues) keeps crashing on its jobs. The
// other agents are told at once, as with [Group.SetDemand].
func (g *Group) SetFailing(capsule string, failing bool) {
	g.setCapsule(capsule, func(c *Capsule) { c.Failing = failing })
}

// SetFailsJobs records whether the last attempts of the named capsule have all failed. The other agents are told at once.
func (g *Group) SetFailsJobs(capsule string, fails bool) {
	g.setCapsule(capsule, func(c *Capsule) { c.FailsJobs = fails })
}

// SetOffers records the queues whose consumer lease the named capsule leaves to others. The group takes ownership of the
// slice. The other agents are told at once.
func (g *Group) SetOffers(capsule string, queues []string) {
	g.setCapsule(capsule, func(c *Capsule) { c.Offers = queues })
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

// Definition returns the definition that this agent currently uses for a queue, or false if its configuration has no
// such queue. The result's slices and maps are shared, so do not modify them.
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

// Definitions returns the definitions that this agent currently uses, in the order of its configuration file.
func (g *Group) Definitions() []config.Queue {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := make([]config.Queue, 0, len(g.own))
	for _, o := range g.own {
		list = append(list, g.inUseLocked(o))
	}
	return list
}

// Agents returns the number of live agents, including this one.
func (g *Group) Agents() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 1
	for _, p := range g.peers {
		if p.live {
			n++
		}
	}
	return n
}

// Peers returns one entry for each capsule (a named list of queues) of each other live agent, sorted by agent id.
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

// Rivals returns the capsules that compete with one of this agent's capsules for the jobs of a queue. A capsule is a
// named list of queues that a worker serves. A rival is any other capsule that includes the queue and is used by an
// app, on this agent or on another live one.
//
// Capsules whose apps keep crashing are left out, provided that the queue has at least one healthy app. The second
// result reports whether the given capsule would itself be left out for that reason.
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

// Notify registers f to be called after every change of the peers, of the queues' definitions, or of the apps that use
// this agent's capsules. The new state can be read by then. f receives the names of the queues for which this agent now
// uses a different definition. f is always called from the same goroutine, and must not block or call Stop.
func (g *Group) Notify(f func(queues []string)) {
	g.mu.Lock()
	g.listeners = append(g.listeners, f)
	g.mu.Unlock()
}

// runNotifications calls the listeners after each change, and logs changed definitions and new warnings. It returns
// when ctx ends.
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

// Reload gives the group the queue definitions from this agent's reloaded configuration file. A changed definition does
// not apply at once, but only when it has become the definition that all agents share. Reload returns before the other
// agents know of the change. Use [Group.Notify] to learn the outcome.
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

// recordBucketResult records whether a write to the bucket succeeded, and logs the start and the end of a long outage.
//
// During a long gap between successful writes, this agent could not see its peers' heartbeats, because the bucket was
// unusable or the agent was paused. So after such a gap, each peer gets that much more time before it counts as gone. A
// single lost write does not count as a long gap.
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
	for _, p := range g.peers { // order does not matter
		if long {
			p.changed = now.Add(-max(now.Sub(p.changed)-silence, 0))
		}
	}
}

// backoff returns a random delay of at most one second to wait after a failed write.
func (g *Group) backoff() time.Duration {
	d := min(g.cfg.Interval, time.Second)
	return d/2 + jitter(d/2)
}
