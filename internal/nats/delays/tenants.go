package delays

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/wire"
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

// enforceShares refuses the writes of tenants that are at their share, and returns the others. It stops at a write that
// needs a new count, because the admitted ones must be stored before that count. It handles at least one write.
func (g *gate) enforceShares(writes []pendingWrite) (admitted, rest []pendingWrite) {
	for i, w := range writes {
		if w.share == 0 {
			admitted = append(admitted, w)
			continue
		}
		meter, size, done := g.Meter(g.queue), delayedSize(w.msg), w.done
		permit, ok := meter.Try(w.token, size, w.share)
		if !ok && len(admitted) > 0 {
			return admitted, writes[i:]
		} else if !ok {
			permit, ok = meter.Admit(w.token, size, w.share)
		}
		if !ok {
			go g.refuseUnlessStored(w)
			continue
		}
		w.done = func(ack wire.PubAck, err error) {
			permit.Done()
			done(ack, err)
		}
		admitted = append(admitted, w)
	}
	return admitted, nil
}

// refuseUnlessStored refuses a write for its tenant's share. A possible duplicate is written after all, because a
// refusal must not deny a stored job.
func (g *gate) refuseUnlessStored(w pendingWrite) {
	if g.Wire.WouldBeNew(w.msg) {
		w.done(wire.PubAck{}, &FullError{Limit: wire.FullShare})
		return
	}
	w.share = 0
	g.admit(w)
}
