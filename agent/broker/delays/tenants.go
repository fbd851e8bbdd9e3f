package delays

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// LimitPerKey is the [FullError.Limit] of a tenant that has as many delayed jobs as it may.
const LimitPerKey = "max_delayed_per_key"

// countsAtATime bounds the tenants whose jobs are counted together.
const countsAtATime = 8

// withinLimits refuses the writes that would take their tenants beyond their limit, and returns the others. It counts each tenant's jobs
// once. Nothing fences that count, so agents that write for one tenant in the same moment can each use the room that was left.
func (g *gate) withinLimits(writes []write) []write {
	type tenant struct {
		jobs uint64
		err  error
	}
	tenants := map[string]*tenant{}
	var counts errgroup.Group
	counts.SetLimit(countsAtATime)
	for _, w := range writes {
		if w.most > 0 && tenants[w.token] == nil {
			t := new(tenant)
			tenants[w.token] = t
			counts.Go(func() error {
				t.jobs, t.err = g.countOf(context.Background(), g.queue, w.token)
				return nil
			})
		}
	}
	_ = counts.Wait() // each has kept its error
	return slices.DeleteFunc(writes, func(w write) bool {
		switch t := tenants[w.token]; {
		case w.most == 0:
			return false
		case t.err != nil:
			w.done(wire.PubAck{}, t.err)
		case t.jobs >= uint64(w.most):
			w.done(wire.PubAck{}, &FullError{Limit: LimitPerKey})
		default:
			t.jobs++
			return false
		}
		return true
	})
}
