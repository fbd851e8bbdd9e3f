package counters

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// StoreFull is the label in [Counters.Refused] for a full JetStream store. The other labels are the reasons of a
// [wire.FullError].
const StoreFull = "store_full"

// Counters holds one agent's counters for its metrics. The zero value is ready to use.
type Counters struct {
	Takes         Vec           // requests to the leader for jobs, by queue
	EmptyTakes    Vec           // such requests that returned no job, by queue
	Wakeups       Vec           // notices from the leader that there is work, by queue
	Refused       Vec           // publishes that a limit refused, by queue and reason
	Evicted       Vec           // jobs evicted to make room for others, by queue and level
	Expired       Vec           // jobs that expired before a worker took them, by queue and level
	Dead          Vec           // jobs stored as dead letters, by queue and reason
	Dropped       Vec           // jobs given up without a dead letter, by queue and reason
	DeadTrimmed   Vec           // dead letters dropped for dead_letters.overflow or max_per_key, by queue
	DelayedMoved  atomic.Uint64 // delayed jobs that fell due and entered their queue
	Cancelled     atomic.Uint64 // delayed jobs that were cancelled or replaced
	PoisonWeights atomic.Uint64 // jobs whose weight header was invalid
	DeadFailed    atomic.Uint64 // failed tries to store a dead letter
	DeadRetried   atomic.Uint64 // dead letters put back into their queues
	DeadPurged    atomic.Uint64 // dead letters deleted by an operator

	OutputsDropped Vec // outputs that could not be kept, by queue
	// Unusable counts deliveries with invalid metadata other than a weight. It is indexed by the name of the invalid
	// part, such as "cost", instead of by queue.
	Unusable Vec
	Returned atomic.Uint64 // deliveries that ended without an ack or a reject
	Finished atomic.Uint64 // jobs that ended without an ack while this agent was the leader
}

// ExpectQueue creates a queue's counters with the value 0, so that its metrics exist before anything is counted. levels
// is the queue's number of priority levels.
func (c *Counters) ExpectQueue(name string, levels int) {
	for _, v := range []*Vec{&c.Takes, &c.EmptyTakes, &c.Wakeups, &c.OutputsDropped, &c.DeadTrimmed} {
		v.counter(name, "")
	}
	for _, reason := range []string{wire.FullMessages, wire.FullBytes, wire.FullKey, wire.FullShare, wire.FullLower, StoreFull} {
		c.Refused.counter(name, reason)
	}
	for _, reason := range []string{queue.MaxAttempts, queue.Rejected, journal.Evicted} {
		c.Dead.counter(name, reason)
		c.Dropped.counter(name, reason)
	}
	for level := range levels {
		c.Evicted.counter(name, strconv.Itoa(level))
		c.Expired.counter(name, strconv.Itoa(level))
	}
}

// Vec is a set of counters, indexed by queue and by a label such as a reason. The label can be "". The zero value is
// ready to use.
type Vec struct{ all sync.Map }

func (v *Vec) counter(queue, label string) *atomic.Uint64 {
	n, _ := v.all.LoadOrStore([2]string{queue, label}, new(atomic.Uint64))
	return n.(*atomic.Uint64)
}

// Add increments the counter for queue and label.
func (v *Vec) Add(queue, label string) { v.counter(queue, label).Add(1) }

// AddN adds n to the counter for queue and label.
func (v *Vec) AddN(queue, label string, n uint64) { v.counter(queue, label).Add(n) }

// Load returns the value of the counter for queue and label.
func (v *Vec) Load(queue, label string) uint64 { return v.counter(queue, label).Load() }

// Each calls f with the queue, label and value of every counter, in no particular order.
func (v *Vec) Each(f func(queue, label string, n uint64)) {
	v.all.Range(func(key, n any) bool {
		k := key.([2]string)
		f(k[0], k[1], n.(*atomic.Uint64).Load())
		return true
	})
}
