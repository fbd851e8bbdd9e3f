package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/group"
	"github.com/fairlead/fairlead/agent/internal/core/adhoc"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/agent/internal/service/provision/durability"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

// Options configure a [Reconciler].
type Options struct {
	// NoSetup says that the agent's identity may not create or change streams.
	NoSetup bool
	// Fail is called with the reason if the agent must not start. Failed is closed after that, or after any other fatal error.
	Fail   func(error)
	Failed <-chan struct{}
}

// Reconciler puts definitions into effect: first the bucket and the group, then each queue's streams and the capsules that read it. It
// tries again until NATS matches the definitions. Its exported methods are safe for several goroutines.
type Reconciler struct {
	// Storage knows what a power cut can lose of each queue.
	Storage *durability.Monitor

	node      *node.Node
	options   Options
	takeover  *legacy.Takeover // set by Start
	ready     chan struct{}    // closed when every queue was put into effect once
	changed   chan struct{}    // written when other definitions are in force, read by run
	reachable chan struct{}    // written when NATS is there (again), read by until
	sources   sync.Map         // queue name -> []string, what is wrong with its sources
	refresh   replicaRefresh

	// Only run's goroutine uses these fields.
	effective map[string]string   // hash of the definition in effect and how many capsules have it, by queue
	bucket    config.Coordination // as the bucket was last set up
	events    config.Events       // likewise the event stream

	watchMu   sync.Mutex
	watchDown bool // the members were told that the bucket cannot be watched
}

// New returns a reconciler that does nothing until Start is called.
func New(n *node.Node, o Options) *Reconciler {
	inspect := func(ctx context.Context, queue string) (broker.Storage, error) { return n.Client.Storage(ctx, queue) }
	return &Reconciler{
		Storage: durability.NewMonitor(inspect), node: n, options: o, effective: map[string]string{},
		ready: make(chan struct{}), changed: make(chan struct{}, 1), reachable: make(chan struct{}, 1),
	}
}

// Start begins the work in the node's background. The node must have joined.
func (r *Reconciler) Start() {
	r.takeover = legacy.NewTakeover(takeoverHost{r.node}, r.node.Client.Legacy(), r.node.Log)
	r.node.Go(func() { r.takeover.Run(r.node.Life) })
	r.node.Go(r.run)
}

// Ready returns a channel that is closed once every queue has been put into effect.
func (r *Reconciler) Ready() <-chan struct{} { return r.ready }

// DefinitionsChanged makes the reconciler apply the definitions in force again. It does not block.
func (r *Reconciler) DefinitionsChanged() { loop.Signal(r.changed) }

// Reconnected makes the reconciler repeat a failed step at once. It does not block.
func (r *Reconciler) Reconnected() { loop.Signal(r.reachable) }

func (r *Reconciler) run() {
	if !r.retry("coordination bucket", r.join) {
		return
	}
	r.node.Go(r.monitorBucketWatch)
	if !r.retry("queues", r.applyDefinitions) {
		return
	}
	close(r.ready)
	r.node.Go(r.auditStreams)
	tick := time.NewTicker(5 * time.Second) // what is wrong with streams is so for long
	defer tick.Stop()
	for {
		select {
		case <-r.changed:
			if !r.retry("queues", r.applyDefinitions) {
				return
			}
		case <-tick.C:
			r.checkStreams()
		case <-r.node.Life.Done():
			return
		}
	}
}

// checkStreams looks whether the sources of queues can be read and how they are stored, and tries again to put limits per key in force
// that would have dropped messages.
func (r *Reconciler) checkStreams() {
	ctx, cancel := context.WithTimeout(r.node.Life, 10*time.Second)
	defer cancel()
	pending, _ := r.node.Client.Streams.Pending()
	for _, def := range r.node.Group.Definitions() {
		r.checkSources(ctx, def)
		if slices.Contains(pending, def.Name) {
			_ = r.node.Client.Streams.Ensure(ctx, def) // the warning stays
		}
		r.Storage.Review(ctx, def)
	}
}

// retry tries a step until it succeeds, at growing intervals and as soon as NATS is back; false when the agent stops.
func (r *Reconciler) retry(what string, step func(context.Context) error) bool {
	const minBackoff, maxBackoff = 250 * time.Millisecond, 5 * time.Second
	pause := minBackoff
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(r.node.Life, 10*time.Second)
		err := step(ctx)
		cancel()
		if err == nil {
			if try > 0 {
				r.node.Log.Info("the setup has succeeded", "what", what)
			}
			r.node.SetSetupProblem("")
			return true
		}
		if r.node.Life.Err() != nil || node.IsClosed(r.options.Failed) {
			return false
		}
		r.node.SetSetupProblem(what + ": " + err.Error())
		if try < 3 || try%20 == 0 {
			r.node.Log.Warn("cannot be set up yet; trying again", "what", what, "error", err)
		}
		select {
		case <-time.After(pause):
			pause = min(2*pause, maxBackoff)
		case <-r.reachable:
			pause = minBackoff
		case <-r.node.Life.Done():
			return false
		}
	}
}

// join makes or finds the bucket and joins the group. A bucket that cannot be used is no reason not to work: definitions
// are then this agent's own.
func (r *Reconciler) join(ctx context.Context) error {
	if err := r.ensureBucket(ctx); err != nil {
		return err
	}
	r.node.Client.Bucket().Start()
	wait, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err := r.node.Group.Start(wait)
	if err == nil {
		select { // the watch can show this agent's heartbeat just before it reports that it has caught up
		case <-r.node.Client.Bucket().Loaded():
		case <-wait.Done():
		}
	}
	if errors.Is(err, group.ErrUndecided) && r.node.Client.Connected() {
		r.node.Log.Warn("the definitions in force are not known; using this agent's own configuration until they are", "error", err)
		err = nil
	}
	if err == nil {
		r.node.Controls.Known() // what comes is to be told
	}
	return err
}

// applyDefinitions puts definitions into effect that are not: first the stream, then the capsules. What fails stays to be done.
func (r *Reconciler) applyDefinitions(ctx context.Context) error {
	defs := r.node.Group.Definitions()
	due, hashes := r.pendingDefinitions(defs)
	survey := r.node.Client.Streams.Survey(ctx, due)
	defer survey.Close()
	if err := r.prepare(ctx, survey, defs); err != nil {
		return err
	}
	errs := []error{r.ensureEvents(ctx)} // queues that do not subscribe work without it
	var inspections errgroup.Group
	inspections.SetLimit(auditConcurrency)
	ensure := func(def config.Queue) error { return survey.Ensure(ctx, def) }
	survey.Each(ctx, due, ensure, func(def config.Queue, err error) {
		delete(r.effective, def.Name)                            // a stream that could not be changed may have been
		if err == nil || errors.Is(err, streams.ErrNotChanged) { // a stream with old settings can be led too
			r.takeover.Guard(def.Name)
			r.node.Member(def.Name).Post(func(m *leader.Member) {
				if err == nil {
					m.Define(def)
				}
				m.Hold(node.Starting, "")
			})
			inspections.Go(func() error {
				r.Storage.Inspect(ctx, def.Name)
				return nil
			})
		}
		if err != nil {
			errs = append(errs, err)
			return
		}
		r.node.Apply(def)
		r.effective[def.Name] = hashes[def.Name]
	})
	_ = inspections.Wait() // checkStreams repeats an inspection that failed
	r.node.UpdateBackOff() // a queue may have got a lease, or have none any more
	return errors.Join(errs...)
}

// pendingDefinitions returns the definitions that are not in effect, and by queue the value that r.effective gets once they are.
func (r *Reconciler) pendingDefinitions(defs []config.Queue) (due []config.Queue, hashes map[string]string) {
	hashes = map[string]string{}
	for _, def := range defs {
		configured := 0
		for cc := range r.node.Readers(def.Name) {
			if !adhoc.Is(cc.Name) { // an ad hoc one takes what is in effect when it is made
				configured++
			}
		}
		hashes[def.Name] = fmt.Sprint(def.Hash(), " ", configured) // those are only ever added
		if r.effective[def.Name] != hashes[def.Name] {
			due = append(due, def)
		}
	}
	return due, hashes
}
