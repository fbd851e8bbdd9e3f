package agent

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/fairlead/fairlead/agent/api"
)

// replicaWait bounds how long a status waits for the descriptions of streams.
const replicaWait = time.Second

// replicaRefresh lets concurrent requests for the status share one refresh, and limits how often they cause one.
type replicaRefresh struct {
	flight singleflight.Group
	last   atomic.Pointer[time.Time]
}

// refreshReplicas inspects the replicated queues that this agent does not lead, and therefore does not audit. It runs only when
// somebody asks for the status, and at most once in an auditInterval, so an idle fleet sends nothing for it.
func (a *Agent) refreshReplicas() {
	_, _, _ = a.refresh.flight.Do("", func() (any, error) {
		if last := a.refresh.last.Load(); last != nil && time.Since(*last) < auditInterval || !a.client.Connected() {
			return nil, nil
		}
		a.refresh.last.Store(new(time.Now()))
		ctx, cancel := context.WithTimeout(a.background, replicaWait)
		defer cancel()
		var inspections errgroup.Group
		inspections.SetLimit(auditsAtOnce)
		for _, def := range a.group.Definitions() {
			if _, defined := a.applied.Load(def.Name); defined && def.Storage.Replicas > 1 && !a.seat(def.Name).Position().Leads {
				inspections.Go(func() error {
					if ctx.Err() == nil { // a failed inspection would discard what is known
						a.storage.Inspect(ctx, def.Name)
					}
					return nil
				})
			}
		}
		return nil, inspections.Wait()
	})
}

// scraped is the agent as a metrics.Source. Every agent is scraped all the time, and the leaders' metrics already cover the replicas.
type scraped struct{ engine }

func (s scraped) Status() *api.AgentStatus { return s.knownStatus() }
