package delays

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// LimitPerKey is the value of [FullError.Limit] when a tenant has reached its limit of delayed jobs.
const LimitPerKey = "max_delayed_per_key"

// countConcurrency limits how many tenants' jobs are counted in parallel.
const countConcurrency = 8

// enforceTenantLimits refuses the writes that would exceed their tenant's limit of delayed jobs, and returns the other
// writes. It counts each tenant's jobs once. The writes are not conditional on that count, so agents that write for one
// tenant at the same moment can together exceed the limit.
func (g *gate) enforceTenantLimits(writes []pendingWrite) []pendingWrite {
	type tenant struct {
		jobs uint64
		err  error
	}
	tenants := map[string]*tenant{}
	var counts errgroup.Group
	counts.SetLimit(countConcurrency)
	for _, w := range writes {
		if w.tenantLimit > 0 && tenants[w.token] == nil {
			t := new(tenant)
			tenants[w.token] = t
			counts.Go(func() error {
				t.jobs, t.err = g.countOf(context.Background(), g.queue, w.token)
				return nil
			})
		}
	}
	_ = counts.Wait() // the errors are stored in tenants
	return slices.DeleteFunc(writes, func(w pendingWrite) bool {
		switch t := tenants[w.token]; {
		case w.tenantLimit == 0:
			return false
		case t.err != nil:
			w.done(wire.PubAck{}, t.err)
		case t.jobs >= uint64(w.tenantLimit):
			w.done(wire.PubAck{}, &FullError{Limit: LimitPerKey})
		default:
			t.jobs++
			return false
		}
		return true
	})
}
