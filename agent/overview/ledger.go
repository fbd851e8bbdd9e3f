package overview

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/delivery"
)

// maxCountedTenants is how many tenants of a queue are told apart between two looks.
const maxCountedTenants = 20_000

// Ledger counts this agent's deliveries to each tenant, while somebody looks. It supplies the weights on messages, and stands in for the
// counters that an older leader lacks. The zero value is ready, and
// notes nothing. It is a [delivery.Observer], and safe for several goroutines.
type Ledger struct {
	on atomic.Bool

	mu     sync.Mutex
	queues map[string]*period
}

// period counts the deliveries of one queue since the last look.
type period struct {
	at      time.Time // of the look that took it
	tenants map[string]deliveryStats
	others  deliveryStats  // of tenants beyond the bound
	levels  map[int]uint64 // deliveries by level
}

func newPeriod() *period {
	return &period{tenants: map[string]deliveryStats{}, levels: map[int]uint64{}}
}

func (p *period) add(o *period) {
	for key, g := range o.tenants { // sums do not depend on the order, and of a key there is one
		sum := p.tenants[key]
		sum.add(g)
		p.tenants[key] = sum
	}
	p.others.add(o.others)
	for level, n := range o.levels {
		p.levels[level] += n
	}
}

// deliveryStats counts the deliveries of one tenant, or of several.
type deliveryStats struct {
	deliveries uint64
	// waits is how many of them have a known wait, waited how long those had waited together, and longest how long the one that had
	// waited longest. A backoff is no wait, so the ledger counts first attempts only.
	waits   uint64
	waited  time.Duration
	longest time.Duration
	weight  float64 // with which it was delivered last; 0 is unknown
	// aged and oldest are like waited and longest, for all deliveries and from the time of their publish.
	aged, oldest time.Duration
	settled
}

// settled counts how deliveries ended. Only the leader's counters have it.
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

// Handed implements delivery.Observer.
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

// Ended implements delivery.Observer.
func (l *Ledger) Ended(*broker.Message, delivery.Result, delivery.Took) {}

func (l *Ledger) recordLocked(m *broker.Message, now time.Time) {
	p := l.queues[m.Queue]
	if p == nil {
		p = newPeriod()
		l.queues[m.Queue] = p
	}
	p.levels[m.Level]++
	one := deliveryStats{deliveries: 1, weight: float64(m.Weight) / 1000} // what is set for the tenant counts more
	waited := max(now.Sub(m.EnqueuedAt), 0)
	one.aged, one.oldest = waited, waited
	if m.Attempt <= 1 {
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

// setEnabled begins or ends taking notes. What was noted is forgotten.
func (l *Ledger) setEnabled(on bool) {
	l.drain()
	l.on.Store(on)
}

// drain returns the counts since the last call, by queue.
func (l *Ledger) drain() map[string]*period {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.queues
	l.queues = map[string]*period{}
	return taken
}
