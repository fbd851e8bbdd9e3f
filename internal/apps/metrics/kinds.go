package metrics

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// kindCounters counts the ended deliveries of one queue by kind. It is safe for concurrent use.
type kindCounters struct {
	mu     sync.Mutex
	totals map[string]*kindTotals
}

type kindTotals struct {
	endings [delivery.Revoked + 1]uint64
	seconds float64
}

// add counts one delivery. Publishers choose the kinds, so those after the first [api.MaxKinds] share one row.
func (c *kindCounters) add(kind string, how delivery.Result, held time.Duration) {
	kind = strings.ToValidUTF8(kind, "\uFFFD") // two invalid kinds must not become the same series twice
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.totals[kind]
	if t == nil && len(c.totals) >= api.MaxKinds {
		kind, t = api.OtherKinds, c.totals[api.OtherKinds]
	}
	if t == nil {
		t = new(kindTotals)
		c.totals[strings.Clone(kind)] = t
	}
	t.endings[how]++
	t.seconds += held.Seconds()
}

// collect exports the counters. Acks, nacks and rejects start at zero, so that a kind's first failures show in a rate.
// Rarer results appear with their first delivery, which keeps the number of series low.
func (c *kindCounters) collect(out sink, queue string) {
	for kind, t := range c.snapshot() { // order does not matter
		out.add(kindSeconds, t.seconds, queue, kind)
		for how := delivery.Acked; how <= delivery.Revoked; how++ {
			if n := t.endings[how]; n > 0 || how == delivery.Acked || how == delivery.Nacked || how == delivery.Rejected {
				out.count(kindSettled, n, queue, kind, how.String())
			}
		}
	}
}

func (c *kindCounters) snapshot() map[string]*kindTotals {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := maps.Clone(c.totals)
	for kind, t := range all {
		all[kind] = new(*t)
	}
	return all
}
