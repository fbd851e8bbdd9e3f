package delays

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// LimitPerKey is the [FullError.Limit] of a tenant that has as many delayed jobs as it may.
const LimitPerKey = "max_delayed_per_key"

// countConcurrency bounds the tenants whose jobs are counted together.
const countConcurrency = 8

// enforceTenantLimits refuses the writes that would take their tenants beyond their limit, and returns the others. It counts each tenant's jobs
// once. Nothing fences that count, so agents that write for one tenant in the same moment can each use the room that was left.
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
	_ = counts.Wait() // each has kept its error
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
