package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/counters"
	"github.com/fairlead/fairlead/agent/broker/logthrottle"
	"github.com/fairlead/fairlead/agent/controls"
	"github.com/fairlead/fairlead/agent/dashboard"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/group"
	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/internal/member/backuphold"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/internal/service/node/candidacy"
	"github.com/fairlead/fairlead/agent/internal/service/node/roster"
	"github.com/fairlead/fairlead/agent/internal/service/problems"
	"github.com/fairlead/fairlead/agent/internal/service/provision/durability"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/metrics"
	"github.com/fairlead/fairlead/agent/overview"
	"github.com/fairlead/fairlead/agent/socket"
	"github.com/fairlead/fairlead/agent/tcp"
	"github.com/fairlead/fairlead/agent/tracing"
	"github.com/fairlead/fairlead/config"
)

// startPatience is how long Start waits for NATS before it opens the sockets without it.
const startPatience = 2 * time.Second

// Options are an agent's settings that its file does not have.
type Options struct {
	Logger  hclog.Logger // nil is none
	Version string
	// NoSetup is for an agent whose identity may not create streams: they were made before, by Setup.
	NoSetup bool
	// CreateQueues is for development: a publish or a pull with an unknown name creates a queue and a capsule like those of [config.DevAgent].
	CreateQueues bool
	// CallerLogsReady is for a caller that waits for [Agent.Ready] after Start, and then logs "ready" itself. Start logs "listening" instead.
	CallerLogsReady bool
	// Tracer gets the spans of messages; nil is none. It is stopped by whoever made it, after the agent.
	Tracer *tracing.Tracer
	// InProcess replaces the agent's sockets, listeners and connections to NATS. Tests in virtual time need it; it may be nil.
	InProcess InProcess
}

// InProcess connects an agent to apps and a NATS server in the same process.
type InProcess interface {
	// InProcessConn connects to the NATS server. It is not used with an embedded server.
	InProcessConn() (net.Conn, error)
	// Listen returns the listener for a socket's path or a TCP address.
	Listen(address string) net.Listener
}

// Agent is one running sidecar. Its methods are safe for several goroutines.
type Agent struct {
	o         Options
	log       hclog.Logger
	throttled *logthrottle.Log // for what can happen with every job
	started   time.Time
	counters  counters.Counters

	client   *broker.Client
	book     *delivery.Book
	group    *group.Group
	controls *controls.Store
	problems *problems.Board
	app      *socket.Server
	admin    *socket.Server
	defs     *definer
	leases   *candidacy.Set
	storage  *durability.Monitor
	refresh  replicaRefresh
	roster   atomic.Pointer[roster.Roster[*seat]] // never nil; replaced under reloading

	balance   agentwide.Balance   // shared by the seats
	readAhead agentwide.ReadAhead // likewise
	backups   backuphold.Holds    // likewise

	probes          *tcp.Server // nil without an address for it
	addressWarnings []string    // of default addresses that other processes have; set by Start
	numbers         *metrics.Metrics

	ledger            overview.Ledger
	overviews         *overview.Watcher
	dashboardListener net.Listener      // nil without an address for it
	dashboard         *dashboard.Server // nil until serve

	background context.Context    // of the loops that Start begins, until Stop
	end        context.CancelFunc // ends them
	loops      sync.WaitGroup
	serving    chan struct{} // closed when the sockets answer
	applied    sync.Map      // queue name -> *config.Queue that the capsules follow; never changed
	sources    sync.Map      // queue name -> []string, what is wrong with its sources
	unread     sync.Map      // queue name -> string, why this agent, as its leader, cannot read its schedules
	drainBegan chan struct{} // closed when nothing more is taken
	drained    chan struct{} // closed when the drain is over
	drain      sync.Once
	stop       sync.Once

	fatal context.Context         // until the agent cannot go on
	die   context.CancelCauseFunc // says why

	reloading sync.Mutex // orders changes of the roster with each other, with the definer, and with the beginning of a drain

	reviewing sync.Mutex
	backOff   map[capsuleQueue]string // for whom a capsule backs off; none has no entry. Guarded by reviewing

	cfg      atomic.Pointer[config.Config]
	reloaded atomic.Pointer[time.Time] // when cfg was last replaced; nil before that
	warn     atomic.Pointer[string]    // what keeps it from being set up; "" is nothing
}

// New makes an agent from a valid file. Stop it, also if it was never started.
func New(cfg *config.Config, o Options) *Agent {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	a := &Agent{
		o: o, log: o.Logger, throttled: logthrottle.New(o.Logger), problems: problems.New(o.Logger), backOff: map[capsuleQueue]string{},
		serving: make(chan struct{}), drainBegan: make(chan struct{}), drained: make(chan struct{}),
	}
	a.cfg.Store(cfg)
	a.roster.Store(new(roster.Roster[*seat]))
	a.warn.Store(new(string))
	a.background, a.end = context.WithCancel(context.Background())
	a.fatal, a.die = context.WithCancelCause(context.Background())
	a.book = delivery.New(engine{a})
	a.numbers = metrics.New(metrics.Options{
		Source: scraped{engine{a}}, Health: a.book.Health, Counters: &a.counters, TopKeys: cfg.Metrics.TopKeys, Version: o.Version, Queues: cfg.Queues, Logger: a.log.Named("metrics"),
		Replicas: func(queue string) (int, int, bool) { return a.client.Streams.Replicas.Unhealthy(queue) },
	})
	a.overviews = overview.NewWatcher(engine{a}, &a.ledger)
	observers := delivery.Observers{a.numbers, &a.ledger}
	if o.Tracer != nil {
		observers = append(observers, o.Tracer)
	}
	a.book.Observe(observers)
	return a
}

// Start connects, makes or finds streams and bucket, and opens the sockets. It returns when the sockets answer, which they
// do within a few seconds also when NATS is away. Errors are of this machine: a socket that another agent answers on
// ([socket.ErrAlreadyRunning]), credentials that cannot be read, a store in use, an address that somebody has ([tcp.ErrInUse]). Call it once; after Stop it returns
// [ErrStopped].
func (a *Agent) Start(ctx context.Context) error {
	if a.background.Err() != nil { // nobody could stop what would be started now
		return ErrStopped
	}
	a.started = time.Now()
	if err := a.start(ctx); err != nil {
		stopCtx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = a.Stop(stopCtx)
		return err
	}
	return nil
}

func (a *Agent) start(ctx context.Context) error {
	cfg := a.settings()
	// The sockets come first: an agent that is running already must not be disturbed by a second one's heartbeats.
	if err := a.listen(); err != nil {
		return err
	}
	patience, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	largest := slices.MaxFunc(cfg.Queues, func(a, b config.Queue) int { return cmp.Compare(a.Limits.MaxPayload, b.Limits.MaxPayload) })
	var err error
	a.client, err = broker.Connect(patience, broker.Options{
		NATS: cfg.NATS, Bucket: cfg.Coordination.Bucket, Agent: cfg.Agent.ID, Logger: a.log, Counters: &a.counters,
		MaxPayload: largest.Limits.MaxPayload, Queues: cfg.Queues, InProcess: a.o.InProcess,
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBroker, err)
	}
	a.group = group.New(a.client.Bucket(), group.Config{
		Agent: cfg.Agent.ID, Boot: a.client.Boot(),
		Interval: cfg.Coordination.HeartbeatInterval, StaleAfter: cfg.Coordination.StaleAfter,
		Capsules: cfg.Capsules, Definitions: cfg.Queues, Duplicate: a.die, Logger: a.log.Named("group"),
	})
	a.client.Streams.Fixed, a.client.Streams.Follows = a.o.NoSetup, !cfg.Coordination.Lead
	a.client.Streams.RecreateAll = a.o.CreateQueues // in development there may be no file to run setup with
	a.client.Streams.ExpectEvents(cfg)
	a.storage = durability.NewMonitor(a.client.Storage)
	a.leases = candidacy.NewSet(candidacy.Options{
		Agent: cfg.Agent.ID, Bucket: a.client.Bucket(), Group: a.group, Logger: a.log.Named("lease"),
		TTL: func() time.Duration { return a.settings().Coordination.LeaseTTL }, Capsule: a.capsule, Revoke: a.book.Revoke,
	})
	a.defs = &definer{a: a, ready: make(chan struct{}), changed: make(chan struct{}, 1), reachable: make(chan struct{}, 1), effective: map[string]string{}}
	a.controls = controls.New(a.client.Bucket(), cfg.Agent.ID, a.log.Named("controls"), a.control)
	a.controls.FollowPlans(a.replan)
	a.followBackupHolds()
	if err := a.joinQueues(); err != nil {
		return err
	}
	for _, q := range cfg.Queues {
		a.control(q.Name) // it had no seat when the store told of it
	}
	a.group.Notify(a.groupChanged)
	a.defs.takeover = legacy.NewTakeover(takeoverHost{a}, a.client.Legacy(), a.log)
	a.loops.Go(func() { a.defs.takeover.Run(a.background) })
	a.loops.Go(a.defs.run)
	a.watchScheduleProgress()
	a.moveDue(cfg.Queues)
	a.loops.Go(a.watchProblems)
	a.loops.Go(a.sweepAdHoc)
	a.loops.Go(a.watchSubscriptions)
	select {
	case <-a.defs.ready:
	case <-a.fatal.Done():
		return a.Err()
	case <-patience.Done():
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if c := a.client.Connection(); c.Connected {
			a.log.Warn("starting before everything is set up in NATS: pulls wait until the setup succeeds", "no_setup", a.o.NoSetup)
		} else {
			a.log.Warn("starting without NATS: publishes are refused and pulls wait until it is reachable", "error", c.LastError)
		}
	}
	a.serve()
	return nil
}

// followed returns the definition that the capsules follow: the one in force, a moment later. Publishers and readers go by it: a
// message of a level that the capsules do not know yet would be served as the lowest one.
func (a *Agent) followed(queue string) (config.Queue, bool) {
	if applied, ok := a.applied.Load(queue); ok {
		return *applied.(*config.Queue), true
	}
	return a.group.Definition(queue)
}

func (a *Agent) settings() *config.Config { return a.cfg.Load() }

// groupChanged is called from the group's goroutine, when somebody came or went, or other definitions are in force.
func (a *Agent) groupChanged(queues []string) {
	a.reviewBackOff()
	a.leases.PeersChanged()
	if len(queues) > 0 {
		loop.Signal(a.defs.changed)
	}
}

// Done is closed when the agent cannot go on: another live agent has its id. Err says why. The caller stops it then.
func (a *Agent) Done() <-chan struct{} { return a.fatal.Done() }

// Err is why Done was closed.
func (a *Agent) Err() error { return context.Cause(a.fatal) }

// State is active or draining.
func (a *Agent) State() string {
	if closed(a.drainBegan) {
		return api.StateDraining
	}
	return api.StateActive
}

// Drain stops taking, and lets apps settle what they have, at most for the file's drain_timeout or until ctx ends. What they still
// work on then stays theirs until [Agent.Stop]: given back now, it would run twice. The sockets stay open, for settlements and publishes. It can be called several times; all calls return
// when the drain is over, or when their ctx ends.
func (a *Agent) Drain(ctx context.Context) error {
	a.drain.Do(func() {
		a.log.Info("draining: no more jobs are delivered", "in_flight", a.book.InFlight())
		a.beginDrain()
		go a.finishDrain()
	})
	select {
	case <-a.drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// beginDrain stops taking.
func (a *Agent) beginDrain() {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	close(a.drainBegan)
	for c := range a.roster.Load().Capsules() { // each by itself
		c.Drain()
	}
}

// finishDrain waits until nothing is in an app's hands, or on its way there: what a capsule has given to a pull is in the
// book only a moment later.
func (a *Agent) finishDrain() {
	const moment = 5 * time.Millisecond
	defer close(a.drained)
	ctx, cancel := context.WithTimeout(context.Background(), a.settings().Agent.DrainTimeout)
	defer cancel()
	for ; a.book.WaitIdle(ctx) == nil && ctx.Err() == nil; time.Sleep(moment) {
		onTheirWay := 0
		for c := range a.roster.Load().Capsules() { // the sum does not depend on the order
			onTheirWay += c.Status().InFlight
		}
		if onTheirWay == 0 {
			return
		}
	}
	a.log.Warn("the drain timeout has passed; running jobs continue until the agent stops", "messages", a.book.InFlight())
}

// Stop ends the agent at once: what apps hold is given back, the sockets are closed and removed, the heartbeats deleted.
// Call Drain first for a clean end. It waits, at most until ctx ends for each step, and can be called several times.
func (a *Agent) Stop(ctx context.Context) (err error) {
	a.stop.Do(func() {
		a.drain.Do(func() { a.beginDrain(); close(a.drained) })
		err = a.shutDown(ctx)
	})
	return err
}

func (a *Agent) shutDown(ctx context.Context) error {
	var errs []error
	a.overviews.Stop() // they, and the dashboard, would ask parts that are about to end
	if a.dashboard != nil {
		errs = append(errs, a.dashboard.Stop(ctx))
	} else if a.dashboardListener != nil {
		errs = append(errs, a.dashboardListener.Close())
	}
	a.end()
	a.loops.Wait()
	errs = append(errs, a.giveBack(ctx))
	for _, s := range []*socket.Server{a.app, a.admin} {
		if s != nil {
			errs = append(errs, s.Stop(ctx))
		}
	}
	for c := range a.roster.Load().Capsules() { // each by itself
		c.Stop()
	}
	errs = append(errs, a.giveBack(ctx)) // what was on its way at the first look
	a.book.Close()
	if a.client != nil { // else Start has come no further than to the addresses
		if left := errors.Join(a.leases.Stop(ctx), a.group.Stop(ctx)); a.client.Connected() {
			errs = append(errs, left)
		}
		for _, s := range a.roster.Load().Seats() { // order does not matter: the seats are independent
			s.leave()
		}
		a.client.Close()
	}
	if a.probes != nil { // the last thing to go: until then the process is alive, and who asks should hear so
		errs = append(errs, a.probes.Stop(ctx))
	}
	return errors.Join(errs...)
}

// giveBack returns what apps hold.
func (a *Agent) giveBack(ctx context.Context) error {
	a.book.ReturnAll()
	return a.book.WaitIdle(ctx)
}
