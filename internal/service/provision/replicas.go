package provision

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"
)

// replicaRefreshTimeout is how long a status request waits for RefreshReplicas to inspect the streams.
const replicaRefreshTimeout = time.Second

// replicaRefresh lets concurrent status requests share one run of RefreshReplicas, and records when the last run began.
type replicaRefresh struct {
	flight singleflight.Group
	last   atomic.Pointer[time.Time]
}

// RefreshReplicas inspects the streams of the replicated queues that this agent does not lead, and therefore does not
// audit. It is called only for status requests, and runs at most once per auditInterval, so idle agents send no
// requests for it.
func (r *Reconciler) RefreshReplicas() {
	_, _, _ = r.refresh.flight.Do("", func() (any, error) {
		if last := r.refresh.last.Load(); last != nil && time.Since(*last) < auditInterval || !r.node.Client.Connected() {
			return nil, nil
		}
		r.refresh.last.Store(new(time.Now()))
		ctx, cancel := context.WithTimeout(r.node.Life, replicaRefreshTimeout)
		defer cancel()
		var inspections errgroup.Group
		inspections.SetLimit(auditConcurrency)
		for _, def := range r.node.Group.Definitions() {
			if _, defined := r.node.Applied(def.Name); defined && r.node.Client.Streams.ReplicasOf(def) > 1 && !r.node.Member(def.Name).Position().Leads {
				inspections.Go(func() error {
					if ctx.Err() == nil { // a failed inspection would discard the cached result
						r.Storage.Inspect(ctx, def.Name)
					}
					return nil
				})
			}
		}
		return nil, inspections.Wait()
	})
}
