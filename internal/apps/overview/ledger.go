package overview

import (
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
)

// maxNotedTenants limits how many tenants of a queue the Ledger notes between two overviews.
const maxNotedTenants = 20_000

// Ledger notes the weights that are set on the jobs that this agent delivers, while a Watcher is in use. The leader's
// counters lack them. The zero value is ready for use, and notes nothing until a Watcher enables it. It is a
// [delivery.Observer], and is safe for concurrent use.
type Ledger struct {
	on atomic.Bool

	mu     sync.Mutex
	queues map[string]jobWeights
}

// jobWeights holds the weight of each tenant's latest delivered job that had one, by key.
type jobWeights map[string]float64

// Handed notes the weights of jobs that were just delivered, if a Watcher has enabled the ledger. It implements
// delivery.Observer.
func (l *Ledger) Handed(ds []delivery.Delivery) {
	if !l.on.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range ds {
		m := ds[i].Message
		if m.Weight == 0 {
			continue
		}
		weights := l.queues[m.Queue]
		if weights == nil {
			weights = jobWeights{}
			l.queues[m.Queue] = weights
		}
		if _, known := weights[m.Key]; known || len(weights) < maxNotedTenants {
			weights[m.Key] = float64(m.Weight) / 1000
		}
	}
}

// Ended does nothing, because the ledger notes a weight when its delivery begins. It implements delivery.Observer.
func (l *Ledger) Ended(*broker.Message, delivery.Result, delivery.Took) {}

// setEnabled turns the ledger on or off, and discards its weights.
func (l *Ledger) setEnabled(on bool) {
	l.drain()
	l.on.Store(on)
}

// drain returns the weights that were noted since the last call, by queue name.
func (l *Ledger) drain() map[string]jobWeights {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.queues
	l.queues = map[string]jobWeights{}
	return taken
}
