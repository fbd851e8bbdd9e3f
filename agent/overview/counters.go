package overview

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// counters are the leader's counters at the last look. The zero value has seen none.
type counters struct {
	at      time.Time
	queue   *api.Usage
	levels  map[int]*api.Usage
	tenants map[string]*api.Usage
}

// advance takes the next reading, and returns what all agents delivered since the last one. local is this agent's part of that, which
// has to do if the leader has no counters.
func (c *counters) advance(status *api.QueueStatus, local *period) *period {
	last := *c
	*c = counters{at: local.at, queue: status.Usage, levels: map[int]*api.Usage{}, tenants: map[string]*api.Usage{}}
	if status.Usage == nil {
		return local
	}
	p := newPeriod()
	p.at = local.at
	for _, l := range status.LevelStats {
		c.levels[l.Priority] = l.Usage
		p.levels[l.Priority] = usageDelta(last.levels[l.Priority], l.Usage).deliveries
	}
	rest := usageDelta(last.queue, status.Usage)
	for _, k := range slices.Concat(status.Keys, status.Busiest) {
		if k.Usage == nil || c.tenants[k.Key] != nil {
			continue
		}
		c.tenants[k.Key] = k.Usage
		before := last.tenants[k.Key]
		g := usageDelta(before, k.Usage)
		// A tenant that was counted before, but not named, has no baseline: it stays in the rest this once. Clocks can differ, so the
		// count is checked as well as the time.
		unknown := before == nil && k.Usage.Since.Before(last.at) || g.deliveries > rest.deliveries
		if unknown || g == (deliveryStats{}) {
			continue
		}
		g.weight = local.tenants[k.Key].weight
		p.tenants[k.Key] = g
		rest.deliveries -= g.deliveries
		rest.settled = rest.minus(g.settled)
		rest.waited -= min(g.waited, rest.waited)
		rest.aged -= min(g.aged, rest.aged)
	}
	p.others = rest.withPeaks(0, 0) // the queue's peaks may be those of a named tenant
	return p
}

// usageDelta returns the difference of two readings. Counters with another start, such as a new leader's, grew from zero.
func usageDelta(before, now *api.Usage) deliveryStats {
	if now == nil {
		return deliveryStats{}
	}
	if before == nil || !before.Since.Equal(now.Since) {
		before = &api.Usage{}
	}
	g := deliveryStats{
		deliveries: now.Started - min(before.Started, now.Started),
		settled:    settled{now.Cost, now.Acked, now.Snoozed}.minus(settled{before.Cost, before.Acked, before.Snoozed}),
		waited:     duration(now.WaitSeconds - before.WaitSeconds),
		aged:       duration(now.AgeSeconds - before.AgeSeconds),
	}
	return g.withPeaks(duration(now.PeakWaitSeconds), duration(now.PeakAgeSeconds))
}

// withPeaks completes g. The leader's peaks cover another period than g, so each is kept between the mean and the sum.
func (g deliveryStats) withPeaks(wait, age time.Duration) deliveryStats {
	if g.deliveries == 0 {
		return deliveryStats{settled: g.settled}
	}
	n := time.Duration(g.deliveries)
	g.waits = g.deliveries
	g.longest = min(max(wait, g.waited/n), g.waited)
	g.oldest = min(max(age, g.aged/n), g.aged)
	return g
}

func duration(seconds float64) time.Duration {
	return time.Duration(max(seconds, 0) * float64(time.Second))
}
