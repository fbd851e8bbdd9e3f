package overview

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
)

// maxCountedTenants limits how many tenants of a queue the Ledger counts separately between two overviews. Further
// tenants are counted together.
const maxCountedTenants = 20_000

// Ledger counts this agent's deliveries for each tenant, while a Watcher is in use. The Watcher needs it for two
// things: to learn the tenant weights that are set on jobs, and to replace the delivery counters if a queue's leader is
// too old to have them. The zero value is ready for use, and counts nothing until a Watcher enables it. It is a
// [delivery.Observer], and is safe for concurrent use.
type Ledger struct {
	on atomic.Bool

	mu     sync.Mutex
	queues map[string]*period
}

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
	// waits is the number of deliveries with a known waiting time, waited is the sum of those times, and longest is
	// their maximum. A backoff or a snooze is not waiting time, so the Ledger counts only a job's first run here.
	waits   uint64
	waited  time.Duration
	longest time.Duration
	weight  float64 // the weight of the last delivered job; 0 if unknown
	// aged and oldest are the sum and the maximum of the times from publish to delivery, for all deliveries.
	aged, oldest time.Duration
	settled
}

// settled holds the total cost of deliveries, and how many were acked or snoozed. Only the leader's counters provide
// these values.
type settled struct{ cost, done, snoozed uint64 }

func (s settled) plus(o settled) settled {
	return settled{s.cost + o.cost, s.done + o.done, s.snoozed + o.snoozed}
}

func (s settled) minus(o settled) settled {
	return settled{s.cost - min(o.cost, s.cost), s.done - min(o.done, s.done), s.snoozed - min(o.snoozed, s.snoozed)}
}

func (g *deliveryStats) add(o deliveryStats) {
	g.deliveries += o.deliveries
	g.waits += o.waits
	g.waited += o.waited
	g.aged += o.aged
	g.oldest = max(g.oldest, o.oldest)
	g.settled = g.plus(o.settled)
	g.longest = max(g.longest, o.longest)
	g.weight = cmp.Or(o.weight, g.weight)
}

// Handed counts jobs that were just delivered, if a Watcher has enabled the ledger. It implements delivery.Observer.
func (l *Ledger) Handed(ds []delivery.Delivery) {
	if !l.on.Load() {
		return
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range ds {
		l.recordLocked(ds[i].Message, now)
	}
}

// Ended does nothing, because the ledger counts a delivery when it begins. It implements delivery.Observer.
func (l *Ledger) Ended(*broker.Message, delivery.Result, delivery.Took) {}

func (l *Ledger) recordLocked(m *broker.Message, now time.Time) {
	p := l.queues[m.Queue]
	if p == nil {
		p = newPeriod()
		l.queues[m.Queue] = p
	}
	p.levels[m.Level]++
	one := deliveryStats{deliveries: 1, weight: float64(m.Weight) / 1000} // a weight that is set for the tenant overrides this later
	waited := max(now.Sub(m.EnqueuedAt), 0)
	one.aged, one.oldest = waited, waited
	if m.IsFirstRun() {
		one.waits, one.waited, one.longest = 1, waited, waited
	}
	sum, known := p.tenants[m.Key]
	if !known && len(p.tenants) >= maxCountedTenants {
		p.others.add(one)
		return
	}
	sum.add(one)
	p.tenants[m.Key] = sum
}

// setEnabled turns the counting of deliveries on or off, and discards the current counts.
func (l *Ledger) setEnabled(on bool) {
	l.drain()
	l.on.Store(on)
}

// drain returns the counts since the last call, by queue name, and resets them.
func (l *Ledger) drain() map[string]*period {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.queues
	l.queues = map[string]*period{}
	return taken
}
