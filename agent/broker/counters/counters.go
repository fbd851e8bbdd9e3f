package counters

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// StoreFull counts as a reason of refusals, beside those of a [wire.FullError].
const StoreFull = "store_full"

// Counters are an agent's. The zero value is ready.
type Counters struct {
	Takes         Vec           // requests for messages to the leader, by queue
	EmptyTakes    Vec           // that brought nothing, by queue
	Wakeups       Vec           // calls of the leader: there is work, by queue
	Refused       Vec           // publishes that a limit refused, by queue and reason
	Evicted       Vec           // messages that made room for others, by queue and level
	Expired       Vec           // messages removed because nobody took them in time, by queue and level
	Dead          Vec           // messages moved to the dead letters, by queue and reason
	Dropped       Vec           // messages given up and not kept, by queue and reason
	DeadTrimmed   Vec           // dead letters dropped for dead_letters.max_per_key, by queue
	DelayedMoved  atomic.Uint64 // delayed messages that became due and entered their queue
	Cancelled     atomic.Uint64 // delayed messages cancelled
	PoisonWeights atomic.Uint64 // messages whose weight header was unusable
	DeadFailed    atomic.Uint64 // messages that were given up, and could not be moved yet
	DeadRetried   atomic.Uint64 // dead letters put back into their queues
	DeadPurged    atomic.Uint64 // dead letters deleted by an operator

	OutputsDropped Vec           // outputs that could not be kept, by queue
	Unusable       Vec           // deliveries with unusable metadata but for weights, by its kind in the place of a queue
	Returned       atomic.Uint64 // deliveries that ended without an ack or a reject
	Finished       atomic.Uint64 // messages that ended without an ack while this agent led
}

// ExpectQueue lets the numbers of a queue begin at 0, instead of being absent until something happens.
func (c *Counters) ExpectQueue(name string, levels int) {
	for _, v := range []*Vec{&c.Takes, &c.EmptyTakes, &c.Wakeups, &c.OutputsDropped, &c.DeadTrimmed} {
		v.counter(name, "")
	}
	for _, reason := range []string{wire.FullMessages, wire.FullBytes, wire.FullKey, wire.FullLower, StoreFull} {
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

// Vec counts by queue and by a label such as a reason, which can be "". The zero value is ready.
type Vec struct{ all sync.Map }

func (v *Vec) counter(queue, label string) *atomic.Uint64 {
	n, _ := v.all.LoadOrStore([2]string{queue, label}, new(atomic.Uint64))
	return n.(*atomic.Uint64)
}

// Add adds one.
func (v *Vec) Add(queue, label string) { v.counter(queue, label).Add(1) }

// AddN adds n.
func (v *Vec) AddN(queue, label string, n uint64) { v.counter(queue, label).Add(n) }

// Load returns a queue's number under a label.
func (v *Vec) Load(queue, label string) uint64 { return v.counter(queue, label).Load() }

// Each calls f for every number, in no order.
func (v *Vec) Each(f func(queue, label string, n uint64)) {
	v.all.Range(func(key, n any) bool {
		k := key.([2]string)
		f(k[0], k[1], n.(*atomic.Uint64).Load())
		return true
	})
}
