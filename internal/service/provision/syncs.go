package provision

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/service/node"
)

// remeasureInterval is the time after which a measurement is repeated on the same connection, if it got no answer or
// keeps the agent from serving. The other servers of a cluster can be restarted while the agent stays connected.
const remeasureInterval = time.Minute

// errUnmeasured makes the reconciler measure again before it creates a queue.
var errUnmeasured = errors.New("NATS has not answered the check of its syncs")

// syncCheck holds what the agent knows about the syncs of an external server.
type syncCheck struct {
	connectedAtStart bool         // set by Start
	result           atomic.Int32 // a streams.Syncs
	checked          atomic.Bool  // the server was measured once, or needs no measurement
	clustered        atomic.Bool  // a measurement needs a temporary stream, so the agents share one result
	watching         sync.Once    // starts watchCluster

	// These describe the last measurement. Only the reconciler's main goroutine uses them.
	at         time.Time // zero before the first
	reconnects uint64    // the connection's count
	answered   bool
	inBucket   bool // it needed no temporary stream

	postponed int // how often errUnmeasured was returned; only that goroutine uses it
}

// Syncs returns whether the external server syncs each write, according to the latest measurement. In a cluster, that
// may be another agent's. It does not block.
func (r *Reconciler) Syncs() streams.Syncs {
	if r.clusterHasFailed() {
		return streams.SyncsLater
	}
	return r.ownResult()
}

func (r *Reconciler) ownResult() streams.Syncs { return streams.Syncs(r.syncs.result.Load()) }

// SyncProblem returns [streams.ErrUnsynced] if this agent has found that the server does not sync, and the configuration
// does not allow that. Only that keeps an agent from serving. It does not block.
func (r *Reconciler) SyncProblem() error { return r.objectionTo(r.ownResult()) }

// SyncWarning is like [Reconciler.SyncProblem], but also for a failure that another agent has found in a cluster.
func (r *Reconciler) SyncWarning() error { return r.objectionTo(r.Syncs()) }

func (r *Reconciler) objectionTo(syncs streams.Syncs) error {
	if syncs == streams.SyncsLater && !r.node.Settings().NATS.AllowUnsynced {
		return streams.ErrUnsynced
	}
	return nil
}

// PublishRefusal returns an error that wraps [wire.ErrUnavailable] while the agent refuses the server, or has yet to
// measure it. Without it, an agent that is not ready would still confirm jobs. It does not block.
func (r *Reconciler) PublishRefusal() error {
	switch {
	case node.IsClosed(r.ready) || r.node.Settings().NATS.AllowUnsynced || !r.node.Client.Connected():
		return nil
	case r.SyncProblem() != nil:
		return wire.Explain(wire.ErrUnavailable, "%s", streams.ErrUnsynced)
	case !r.syncs.checked.Load():
		return wire.Explain(wire.ErrUnavailable, "the agent is still checking that NATS syncs its writes: try again in a moment")
	}
	return nil
}

// checkSyncs measures an external server if that is due, and returns an error if the agent must not begin to serve.
// A refusal is fatal if NATS was reachable at the start, because somebody may then be waiting for the result. An agent
// that already serves only logs it. added lists the queues that are about to be created.
func (r *Reconciler) checkSyncs(ctx context.Context, added []config.Queue) error {
	server := r.node.Settings().NATS
	if server.Embedded != nil || !slices.ContainsFunc(r.node.Group.Definitions(), config.Queue.IsOnDisk) {
		r.syncs.checked.Store(true)
		return nil
	}
	serves := node.IsClosed(r.ready)
	creates := slices.ContainsFunc(added, r.measuresBeforeCreating)
	due := r.isMeasurementDue(serves, creates)
	if due {
		if err := r.measureSyncs(ctx, creates || !serves && r.SyncProblem() != nil); err != nil && !serves {
			return err
		}
	}
	refusal := r.SyncProblem()
	unmeasured := refusal == nil && !r.syncs.answered
	if unmeasured && creates && !serves && r.syncs.postponed < streams.MaxRemeasurements {
		r.syncs.postponed++
		return errUnmeasured
	}
	r.syncs.checked.Store(true)
	switch {
	case refusal == nil:
	case serves:
		if due {
			r.node.Log.Warn("NATS does not sync its writes", "problem", refusal)
		}
		return nil
	case r.syncs.connectedAtStart:
		r.options.Fail(refusal)
	}
	return refusal
}

// measuresBeforeCreating reports whether this agent must measure NATS before it creates the streams of q.
func (r *Reconciler) measuresBeforeCreating(q config.Queue) bool {
	server := r.node.Settings().NATS
	return server.Embedded == nil && !server.AllowUnsynced && !r.options.NoSetup && q.IsOnDisk()
}

// isMeasurementDue reports whether the last measurement is outdated or has left the question open.
func (r *Reconciler) isMeasurementDue(serves, creates bool) bool {
	c := &r.syncs
	old := time.Since(c.at) >= remeasureInterval
	switch {
	case c.at.IsZero() || c.reconnects != r.node.Client.Connection().Reconnects:
		return true
	case !c.answered:
		return old || !serves
	case r.SyncProblem() != nil:
		return old && !serves
	}
	return creates && !c.inBucket
}

// measureSyncs measures the server, and stores the result. It fails only if the connection is down. If NATS does not
// answer, a refusal stays in force.
func (r *Reconciler) measureSyncs(ctx context.Context, mayCreate bool) error {
	c, client := &r.syncs, r.node.Client
	connection := client.Connection()
	if !connection.Connected {
		return wire.ErrUnavailable
	}
	inBucket := true
	result, err := client.Streams.MeasureSyncs(ctx, func() bool {
		inBucket = false
		return mayCreate
	})
	if err != nil && !client.Connected() {
		return wire.ErrUnavailable
	}
	if err != nil {
		r.node.Log.Debug("the syncs of NATS were not measured", "reason", err)
	}
	c.at, c.reconnects, c.answered, c.inBucket = time.Now(), connection.Reconnects, !errors.Is(err, streams.ErrMeasureLater), inBucket
	if c.answered || r.ownResult() != streams.SyncsLater {
		c.result.Store(int32(result))
	}
	if c.answered {
		c.clustered.Store(errors.Is(err, streams.ErrClustered) || !inBucket && mayCreate)
	}
	if c.clustered.Load() {
		c.watching.Do(func() { r.node.Go(r.watchCluster) })
	}
	return nil
}
