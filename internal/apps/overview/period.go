package overview

import (
	"cmp"
	"time"
)

// period holds the delivery statistics of one queue between two overviews.
type period struct {
	at      time.Time // when the period ended
	tenants map[string]deliveryStats
	others  deliveryStats  // the tenants that are not counted separately
	levels  map[int]uint64 // deliveries by level
}

func newPeriod() *period {
	return &period{tenants: map[string]deliveryStats{}, levels: map[int]uint64{}}
}

func (p *period) add(o *period) {
	for key, g := range o.tenants { // order does not matter: each key occurs once
		sum := p.tenants[key]
		sum.add(g)
		p.tenants[key] = sum
	}
	p.others.add(o.others)
	for level, n := range o.levels {
		p.levels[level] += n
	}
}

// deliveryStats accumulates the number and the waiting times of deliveries, for one tenant or a group of tenants.
type deliveryStats struct {
	deliveries uint64
	// waited and longest are the sum and the maximum of the times that they waited for a worker, without backoffs and snoozes.
	waited  time.Duration
	longest time.Duration
	weight  float64 // the weight of the last delivered job; 0 if unknown
	// aged and oldest are the sum and the maximum of the times from publish to delivery, for all deliveries.
	aged, oldest time.Duration
	settled
}

// settled holds the total cost of deliveries, and how many were acked or snoozed.
type settled struct{ cost, done, snoozed uint64 }

func (s settled) plus(o settled) settled {
	return settled{s.cost + o.cost, s.done + o.done, s.snoozed + o.snoozed}
}

func (s settled) minus(o settled) settled {
	return settled{s.cost - min(o.cost, s.cost), s.done - min(o.done, s.done), s.snoozed - min(o.snoozed, s.snoozed)}
}

func (g *deliveryStats) add(o deliveryStats) {
	g.deliveries += o.deliveries
	g.waited += o.waited
	g.aged += o.aged
	g.oldest = max(g.oldest, o.oldest)
	g.settled = g.plus(o.settled)
	g.longest = max(g.longest, o.longest)
	g.weight = cmp.Or(o.weight, g.weight)
}
