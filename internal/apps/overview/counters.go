package overview

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// counters holds the previous reading of a queue leader's usage counters. The zero value means that there has been no
// reading.
type counters struct {
	at      time.Time
	queue   *api.Usage
	levels  map[int]*api.Usage
	tenants map[string]*api.Usage
}

// advance returns the deliveries that all agents have made since the previous call. It computes them from the leader's
// counters in the given status, which was read at the given time, and keeps those counters for the next call.
func (c *counters) advance(status *api.QueueStatus, at time.Time) *period {
	last := *c
	*c = counters{at: at, queue: status.Usage, levels: map[int]*api.Usage{}, tenants: map[string]*api.Usage{}}
	p := newPeriod()
	p.at = at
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
		// A tenant that the leader was already counting, but did not list last time, has no baseline. It is left in the
		// rest for this reading. Clocks can differ, so check the count as well as the time.
		unknown := before == nil && k.Usage.Since.Before(last.at) || g.deliveries > rest.deliveries
		if unknown || g == (deliveryStats{}) {
			continue
		}
		p.tenants[k.Key] = g
		rest.deliveries -= g.deliveries
		rest.settled = rest.minus(g.settled)
		rest.waited -= min(g.waited, rest.waited)
		rest.aged -= min(g.aged, rest.aged)
	}
	p.others = rest.withPeaks(0, 0) // the queue's peaks may belong to a listed tenant
	return p
}

// usageDelta returns the increase between two readings of a leader's usage counters. If the counters restarted in
// between, for example under a new leader, it measures from zero.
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

// withPeaks returns a copy of g with the given longest wait and oldest age, which come from the queue's leader. The
// leader measures these peaks over a different period than g covers. So each peak is clamped to a value that is
// possible for g: at least the mean, and at most the sum.
func (g deliveryStats) withPeaks(wait, age time.Duration) deliveryStats {
	if g.deliveries == 0 {
		return deliveryStats{settled: g.settled}
	}
	n := time.Duration(g.deliveries)
	g.longest = min(max(wait, g.waited/n), g.waited)
	g.oldest = min(max(age, g.aged/n), g.aged)
	return g
}

func duration(seconds float64) time.Duration {
	return time.Duration(max(seconds, 0) * float64(time.Second))
}
