package overview

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/delivery"
)

// ledgerTenants is how many tenants of a queue are told apart between two looks.
const ledgerTenants = 20_000

// Ledger counts this agent's deliveries to each tenant, while somebody looks. It supplies the weights on messages, and stands in for the
// counters that an older leader lacks. The zero value is ready, and
// notes nothing. It is a [delivery.Observer], and safe for several goroutines.
type Ledger struct {
	on atomic.Bool

	mu     sync.Mutex
	queues map[string]*page
}

// page counts the deliveries of one queue since the last look.
type page struct {
	at      time.Time // of the look that took it
	tenants map[string]got
	others  got            // of tenants beyond the bound
	levels  map[int]uint64 // deliveries by level
}

func newPage() *page { return &page{tenants: map[string]got{}, levels: map[int]uint64{}} }

func (p *page) add(o *page) {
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

// got counts the deliveries of one tenant, or of several.
type got struct {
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

func (g *got) add(o got) {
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
		l.noteLocked(ds[i].Message, now)
	}
}

// Ended implements delivery.Observer.
func (l *Ledger) Ended(*broker.Message, delivery.Result, delivery.Took) {}

func (l *Ledger) noteLocked(m *broker.Message, now time.Time) {
	p := l.queues[m.Queue]
	if p == nil {
		p = newPage()
		l.queues[m.Queue] = p
	}
	p.levels[m.Level]++
	one := got{deliveries: 1, weight: float64(m.Weight) / 1000} // what is set for the tenant counts more
	waited := max(now.Sub(m.EnqueuedAt), 0)
	one.aged, one.oldest = waited, waited
	if m.Attempt <= 1 {
		one.waits, one.waited, one.longest = 1, waited, waited
	}
	sum, known := p.tenants[m.Key]
	if !known && len(p.tenants) >= ledgerTenants {
		p.others.add(one)
		return
	}
	sum.add(one)
	p.tenants[m.Key] = sum
}

// note begins or ends taking notes. What was noted is forgotten.
func (l *Ledger) note(on bool) {
	l.take()
	l.on.Store(on)
}

// take returns the counts since the last call, by queue.
func (l *Ledger) take() map[string]*page {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.queues
	l.queues = map[string]*page{}
	return taken
}
