package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/internal/service/admin"
	"github.com/fairlead/fairlead/agent/internal/service/cron"
	"github.com/fairlead/fairlead/agent/internal/service/events"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/agent/internal/service/provision"
	"github.com/fairlead/fairlead/agent/internal/service/status"
	"github.com/fairlead/fairlead/agent/metrics"
	"github.com/fairlead/fairlead/agent/tracing"
	"github.com/fairlead/fairlead/config"
)

// startTimeout is how long Start waits for NATS before it opens the sockets without it.
const startTimeout = 2 * time.Second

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
	o   Options
	log hclog.Logger

	node       *node.Node
	publisher  *node.Publisher
	reconciler *provision.Reconciler
	scheduler  *cron.Scheduler
	emitter    *events.Emitter
	reporter   *status.Reporter
	admin      *admin.Service
	metrics    *metrics.Metrics
	servers    servers

	drained chan struct{} // closed when the drain is over
	drain   sync.Once
	stop    sync.Once

	fatal context.Context         // until the agent cannot go on
	fail  context.CancelCauseFunc // says why
}

// New makes an agent from a valid file. Stop it, also if it was never started.
func New(cfg *config.Config, o Options) *Agent {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	n := node.New(cfg, o.Logger)
	a := &Agent{o: o, log: o.Logger, node: n, servers: servers{serving: make(chan struct{})}, drained: make(chan struct{})}
	a.fatal, a.fail = context.WithCancelCause(context.Background())
	a.metrics = metrics.New(metrics.Options{
		Source: metricsSource{a}, Health: n.Book.Health, Counters: &n.Counters, TopKeys: cfg.Metrics.TopKeys, Version: o.Version, Queues: cfg.Queues, Logger: a.log.Named("metrics"),
		Replicas: func(queue string) (int, int, bool) { return n.Client.Streams.Replicas.Unhealthy(queue) },
	})
	a.publisher = node.NewPublisher(n, a.metrics, o.Tracer)
	a.reconciler = provision.New(n, provision.Options{
		NoSetup: o.NoSetup, Fail: func(err error) { a.fail(fmt.Errorf("%w: %w", ErrBroker, err)) }, Failed: a.fatal.Done(),
	})
	a.scheduler = cron.New(n, a.publisher)
	a.emitter = events.New(n)
	a.reporter = status.New(status.Parts{Node: n, Reconciler: a.reconciler, Scheduler: a.scheduler, Emitter: a.emitter, Version: o.Version})
	a.admin = admin.New(n, a.publisher, a.reporter, a.emitter)

	observers := delivery.Observers{a.metrics, &a.reporter.Ledger}
	if o.Tracer != nil {
		observers = append(observers, o.Tracer)
	}
	n.Book.Observe(observers)
	return a
}

// Start connects, makes or finds streams and bucket, and opens the sockets. It returns when the sockets answer, which they
// do within a few seconds also when NATS is away. Errors are of this machine: a socket that another agent answers on
// ([socket.ErrAlreadyRunning]), credentials that cannot be read, a store in use, an address that somebody has ([tcp.ErrInUse]). Call it once; after Stop it returns
// [ErrStopped].
func (a *Agent) Start(ctx context.Context) error {
	if a.node.Life.Err() != nil { // nobody could stop what would be started now
		return ErrStopped
	}
	if err := a.start(ctx); err != nil {
		stopCtx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = a.Stop(stopCtx)
		return err
	}
	return nil
}

func (a *Agent) start(ctx context.Context) error {
	started := time.Now()
	// The sockets come first: an agent that is running already must not be disturbed by a second one's heartbeats.
	if err := a.listen(); err != nil {
		return err
	}
	startCtx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	client, err := a.connect(startCtx)
	if err != nil {
		return err
	}
	hooks := node.Hooks{Duplicate: a.fail, Reconnected: a.reconciler.Reconnected, DefinitionsChanged: a.reconciler.DefinitionsChanged}
	if err := a.node.Join(client, started, hooks); err != nil {
		return err
	}
	a.reconciler.Start()
	a.scheduler.WatchProgress()
	a.startDueJobMovers(a.node.Settings().Queues)
	a.node.Go(a.node.WatchProblems)
	a.node.Go(a.node.SweepAdHoc)
	a.node.Go(a.emitter.WatchSubscriptions)
	select {
	case <-a.reconciler.Ready():
	case <-a.fatal.Done():
		return a.Err()
	case <-startCtx.Done():
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if c := client.Connection(); c.Connected {
			a.log.Warn("starting before everything is set up in NATS: pulls wait until the setup succeeds", "no_setup", a.o.NoSetup)
		} else {
			a.log.Warn("starting without NATS: publishes are refused and pulls wait until it is reachable", "error", c.LastError)
		}
	}
	a.serve()
	return nil
}

// connect returns the agent's client of NATS. If NATS is not reachable by the end of ctx, the client keeps trying in the background.
func (a *Agent) connect(ctx context.Context) (*broker.Client, error) {
	cfg := a.node.Settings()
	largest := slices.MaxFunc(cfg.Queues, func(a, b config.Queue) int { return cmp.Compare(a.Limits.MaxPayload, b.Limits.MaxPayload) })
	client, err := broker.Connect(ctx, broker.Options{
		NATS: cfg.NATS, Bucket: cfg.Coordination.Bucket, Agent: cfg.Agent.ID, Logger: a.log, Counters: &a.node.Counters,
		MaxPayload: largest.Limits.MaxPayload, Queues: cfg.Queues, InProcess: a.o.InProcess,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBroker, err)
	}
	client.Streams.Fixed, client.Streams.Follows = a.o.NoSetup, !cfg.Coordination.Lead
	client.Streams.RecreateAll = a.o.CreateQueues // in development there may be no file to run setup with
	client.Streams.ExpectEvents(cfg)
	return client, nil
}

// startDueJobMovers begins to bring into the queues that the agent leads what is due, delayed messages and those of schedules: also while it drains.
func (a *Agent) startDueJobMovers(queues []config.Queue) {
	for _, q := range queues {
		name, member := q.Name, a.node.Member(q.Name)
		ledDefinition := func() (config.Queue, bool) {
			def, ok := a.node.Applied(name) // so its streams are there
			if !ok || !member.Position().Leads {
				return config.Queue{}, false
			}
			return *def, true
		}
		a.scheduler.RunSchedules(name, ledDefinition)
		a.node.Go(func() { a.node.Client.Delays.Move(a.node.Life, name, ledDefinition) })
	}
}

// Done is closed when the agent cannot go on: another live agent has its id. Err says why. The caller stops it then.
func (a *Agent) Done() <-chan struct{} { return a.fatal.Done() }

// Err is why Done was closed.
func (a *Agent) Err() error { return context.Cause(a.fatal) }

// State is active or draining.
func (a *Agent) State() string { return a.node.State() }

// Drain stops taking, and lets apps settle what they have, at most for the file's drain_timeout or until ctx ends. What they still
// work on then stays theirs until [Agent.Stop]: given back now, it would run twice. The sockets stay open, for settlements and publishes. It can be called several times; all calls return
// when the drain is over, or when their ctx ends.
func (a *Agent) Drain(ctx context.Context) error {
	a.drain.Do(func() {
		a.log.Info("draining: no more jobs are delivered", "in_flight", a.node.Book.InFlight())
		a.node.BeginDrain()
		go func() {
			defer close(a.drained)
			a.node.AwaitDrain()
		}()
	})
	select {
	case <-a.drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Stop ends the agent at once: what apps hold is given back, the sockets are closed and removed, the heartbeats deleted.
// Call Drain first for a clean end. It waits, at most until ctx ends for each step, and can be called several times.
func (a *Agent) Stop(ctx context.Context) (err error) {
	a.stop.Do(func() {
		a.drain.Do(func() { a.node.BeginDrain(); close(a.drained) })
		err = a.shutDown(ctx)
	})
	return err
}

// shutDown stops the parts of the agent, each before the parts that it uses.
func (a *Agent) shutDown(ctx context.Context) error {
	a.reporter.Overviews.Stop() // they, and the dashboard, would ask parts that are about to end
	errs := []error{a.servers.stopDashboard(ctx)}
	a.node.StopBackground()
	errs = append(errs, a.node.ReturnAll(ctx))
	errs = append(errs, a.servers.stopSockets(ctx)...)
	for c := range a.node.Roster().Capsules() { // order does not matter: the capsules are independent
		c.Stop()
	}
	errs = append(errs, a.node.ReturnAll(ctx)) // the jobs that were on their way to an app at the first call
	a.node.Book.Close()
	errs = append(errs, a.node.Leave(ctx))
	errs = append(errs, a.servers.stopProbes(ctx)) // last, because the process is alive until then, and a probe should say so
	return errors.Join(errs...)
}
