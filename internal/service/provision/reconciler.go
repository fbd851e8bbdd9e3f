package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/adhoc"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/records/group"
	"github.com/fairlead/fairlead/internal/records/migrate"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/service/witness"
)

// Options configure a [Reconciler].
type Options struct {
	// NoSetup is true if the agent's NATS user may not create or change streams.
	NoSetup bool
	// Disposable is true if a lost store is not worth a report.
	Disposable bool
	// Fail is called with an error that must abort the agent's start. Failed must be closed after that call, or after
	// any other fatal error.
	Fail   func(error)
	Failed <-chan struct{}
}

// Reconciler applies the current queue definitions, and retries until NATS matches them. It first sets up the
// coordination bucket and joins the group. It then sets up each queue's streams, and gives the definition to the
// queue's capsules. Its exported methods are safe for concurrent use.
type Reconciler struct {
	// Storage tracks how each queue is stored, and therefore which data a power cut can lose.
	Storage *durabilityMonitor
	// Witness tells whether NATS has lost its store.
	Witness *witness.Witness

	node      *node.Node
	options   Options
	migrator  *migrate.Migrator // set by Start
	ready     chan struct{}     // closed once every queue has been set up
	changed   chan struct{}     // signalled by DefinitionsChanged, read by run
	reachable chan struct{}     // signalled by Reconnected, read by retry
	sources   sync.Map          // queue name -> []string, the problems of its source streams
	refresh   replicaRefresh
	syncs     syncCheck

	// Only run's goroutine uses these fields.
	effective  map[string]string   // queue name -> applied definition's hash and capsule count
	bucket     config.Coordination // the settings last applied to the bucket
	events     config.Events       // the settings last applied to the event stream
	reconnects uint64              // the connection's count at the last check of the streams
	// leadersChecked is true once no queue has had a leader that is too old.
	leadersChecked bool
	// storeChecked is true if join has seen the bucket's origin. It does not change afterwards.
	storeChecked bool
	// schedulesPending holds the names of the applied queues that prepareSchedules has yet to handle.
	schedulesPending map[string]bool

	watchMu   sync.Mutex
	watchDown bool // the members were told that the bucket watch is down
}

// New returns a reconciler that does nothing until Start is called.
func New(n *node.Node, o Options) *Reconciler {
	inspect := func(ctx context.Context, queue string) (broker.Storage, error) { return n.Client.Storage(ctx, queue) }
	return &Reconciler{
		Storage: newDurabilityMonitor(inspect), Witness: witness.New(n.Settings(), n.Log),
		node: n, options: o, effective: map[string]string{}, schedulesPending: map[string]bool{},
		ready: make(chan struct{}), changed: make(chan struct{}, 1), reachable: make(chan struct{}, 1),
	}
}

// Start starts the reconciler's goroutines, which run until the node stops. Call it after [node.Node.Join].
func (r *Reconciler) Start() {
	r.syncs.connectedAtStart = r.node.Client.Connected()
	r.migrator = migrate.NewMigrator(r.node.Client.Migration(), func(queue string, why error) { r.node.BarFromLeading(queue, "migrating", why) })
	r.node.Go(func() { r.migrator.Run(r.node.Life) })
	r.node.Go(r.run)
}

// Ready returns a channel that is closed once every queue has been set up for the first time.
func (r *Reconciler) Ready() <-chan struct{} { return r.ready }

// DefinitionsChanged asks the reconciler to apply the current queue definitions again. It does not block.
func (r *Reconciler) DefinitionsChanged() { loop.Signal(r.changed) }

// Reconnected tells the reconciler that NATS is reachable, so that it retries a failed step at once. It does not block.
func (r *Reconciler) Reconnected() { loop.Signal(r.reachable) }

// run is the reconciler's main loop. It joins the group and sets up the queues. It then applies changed definitions and
// checks the streams until the agent stops.
func (r *Reconciler) run() {
	if !r.retry("coordination bucket", r.join) {
		return
	}
	r.node.Go(r.monitorBucketWatch)
	r.node.Go(func() { r.watchStore(r.storeChecked) })
	if !r.retry("queues", r.applyDefinitions) {
		return
	}
	r.Witness.Serve()
	close(r.ready)
	r.node.Go(r.auditStreams)
	tick := time.NewTicker(5 * time.Second) // stream problems last long, so a slow poll is enough
	defer tick.Stop()
	for {
		select {
		case <-r.changed:
			if !r.retry("queues", r.applyDefinitions) {
				return
			}
		case <-tick.C:
			r.checkStreams()
			r.prepareSchedules()
		case <-r.node.Life.Done():
			return
		}
	}
}

// checkStreams checks each queue's storage, and the streams from which the queue copies jobs. It also retries stream
// updates that were postponed. For example, lowering a per-tenant limit is postponed while it would drop messages.
func (r *Reconciler) checkStreams() {
	ctx, cancel := context.WithTimeout(r.node.Life, 10*time.Second)
	defer cancel()
	pending, _ := r.node.Client.Streams.Pending()
	for _, def := range r.node.Group.Definitions() {
		r.checkSources(ctx, def)
		if slices.Contains(pending, def.Name) {
			_ = r.node.Client.Streams.Ensure(ctx, def) // after an error, the existing warning remains
		}
		r.Storage.Review(ctx, def)
	}
	r.replaceMemoryStreams()
	_ = r.checkSyncs(r.node.Life, nil) // it only warns once the agent serves
	// Only a few sizes are tried, because every agent retries, and a warning can stay for months.
	const sizesPerCheck = 8
	_ = r.node.Client.Streams.RetrySizes(ctx, r.node.Group.Definitions(), r.bucketSettings(), sizesPerCheck) // the status has the same warnings
}

// replaceMemoryStreams has the queues in memory set up again if the embedded server has restarted, and so lost them.
func (r *Reconciler) replaceMemoryStreams() {
	c := r.node.Client.Connection()
	if !c.Embedded || c.Reconnects == r.reconnects {
		return
	}
	r.reconnects = c.Reconnects
	for _, def := range r.node.Group.Definitions() {
		if def.Storage.Type == "memory" {
			delete(r.effective, def.Name)
			r.DefinitionsChanged()
		}
	}
}

// retry calls the step function until it succeeds, with exponential backoff. It tries again at once when NATS
// reconnects. It returns false if the agent stops or fails first. The first argument names the step in the log and in
// the agent's status.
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

// join creates or finds the coordination bucket, and joins the group of agents that share it. If NATS is reachable but
// the agents' shared queue definitions cannot be determined, join still succeeds, and this agent uses its own
// configuration.
func (r *Reconciler) join(ctx context.Context) error {
	if !r.leadersChecked {
		if err := r.checkLeaders(ctx); err != nil {
			return err
		}
		r.leadersChecked = true
	}
	err := r.ensureBucket(ctx)
	r.storeChecked = r.node.Client.Connected() && r.checkStore(ctx) // an empty NATS may be why the bucket cannot be created
	// The check precedes this agent's definitions. Publishes wait for it, even if the bucket cannot be set up.
	if err = cmp.Or(err, r.checkSyncs(ctx, nil)); err != nil {
		return err
	}
	r.node.Client.Bucket().Start()
	wait, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err = r.node.Group.Start(wait)
	if err == nil {
		// Wait for the initial load, because the watch can deliver this agent's heartbeat just before it has caught up.
		select {
		case <-r.node.Client.Bucket().Loaded():
		case <-wait.Done():
		}
	}
	if errors.Is(err, group.ErrUndecided) && r.node.Client.Connected() {
		r.node.Log.Warn("the definitions in force are not known; using this agent's own configuration until they are", "error", err)
		err = nil
	}
	if err == nil {
		r.node.Controls.Known() // from now on, each change of a control is logged
	}
	return err
}

// applyDefinitions applies each new or changed queue definition, first to the streams and then to the capsules. A
// definition that fails stays pending for the next call.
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
	ensure := func(def config.Queue) error {
		if err := survey.Undecided(def); err != nil && r.measuresBeforeCreating(def) {
			return err // the queue may be new, and prepare has not measured NATS for it
		}
		return survey.Ensure(ctx, def)
	}
	survey.Each(ctx, due, ensure, func(def config.Queue, err error) {
		delete(r.effective, def.Name)                            // a failed update may still have changed the stream
		if err == nil || errors.Is(err, streams.ErrNotChanged) { // a queue can be led with its old stream settings
			if r.node.Settings().Coordination.Lead {
				r.migrator.Guard(def.Name)
			}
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
		r.schedulesPending[def.Name] = true
	})
	_ = inspections.Wait() // checkStreams repeats an inspection that failed
	r.node.UpdateBackOff() // a queue may have gained or lost its single active consumer
	if err := errors.Join(errs...); err != nil {
		return err
	}
	r.prepareSchedules()
	return nil
}

// pendingDefinitions returns the queue definitions that still have to be applied, because they have changed or a new
// capsule reads their queue. It also returns a hash for each queue. Store that hash in r.effective once the queue's
// definition is applied.
func (r *Reconciler) pendingDefinitions(defs []config.Queue) (due []config.Queue, hashes map[string]string) {
	hashes = map[string]string{}
	for _, def := range defs {
		configured := 0
		for cc := range r.node.Readers(def.Name) {
			if !adhoc.IsName(cc.Name) { // an ad hoc capsule gets the applied definition when it is created
				configured++
			}
		}
		// The count is enough to detect a change, because configured capsules are only ever added.
		hashes[def.Name] = fmt.Sprint(def.Hash(), " ", configured)
		if r.effective[def.Name] != hashes[def.Name] {
			due = append(due, def)
		}
	}
	return due, hashes
}
