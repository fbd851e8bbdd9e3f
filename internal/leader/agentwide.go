package leader

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/core/backlog"
)

// This file holds the counters that the queues of one agent share. Each queue makes its decisions on its own
// goroutine, without locks. These types are the only state that the queues share, and they never block for longer than
// an update takes.

// Balance counts the queues that an agent leads, in order to spread leadership evenly over all agents. The queues of
// one agent share one Balance. It is safe for concurrent use. A nil Balance never hands a queue over.
type Balance struct {
	mu   sync.Mutex
	led  int
	next time.Time // the earliest time of the next hand-over
}

// Imbalance is how many more queues than a peer an agent must lead before it hands a queue to that peer. A hand-over
// narrows the gap by two. The remainder allows for hand-overs that the peer's count does not include yet, so that no
// queue is handed back.
const Imbalance = 4

// Add adds n to the number of queues that the agent leads, and returns the new number.
func (b *Balance) Add(n int) int {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.led += n
	return b.led
}

// Yield reports whether this agent should hand the leadership of a queue to another agent. The first argument is the
// number of queues that the other agent leads. After Yield has returned true, it returns false until the given pause
// has passed.
func (b *Balance) Yield(peer int, now time.Time, pause time.Duration) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.led < peer+Imbalance || now.Before(b.next) {
		return false
	}
	b.next = now.Add(pause)
	return true
}

const (
	// crowdedShare is the part of Go's limit above which live data leaves too little room for garbage and for a failover.
	crowdedShare = 0.7
	// memoryStep rounds the recommended limit, so that it does not change all the time.
	memoryStep = 64 << 20
)

// MemoryUse is a measurement of the process's memory, in bytes.
type MemoryUse struct {
	Live  int64 // what the last garbage collection has left
	Limit int64 // GOMEMLIMIT, or Go's part of the container's limit if that is less
}

// Needed returns the memory limit that the container should have, or 0 if the current limit leaves enough room.
func (u MemoryUse) Needed() int64 {
	if float64(u.Live) <= crowdedShare*float64(u.Limit) {
		return 0
	}
	return (2*u.Live/memoryStep + 1) * memoryStep
}

// ReadAheadBytes is how many bytes all queues of an agent may read ahead together.
const ReadAheadBytes = 32 << 20

// ReadAhead divides an agent's read-ahead memory evenly among the queues that it leads and that have a backlog. The
// zero value is ready to use. It is safe for concurrent use.
type ReadAhead struct{ queues atomic.Int64 }

// ReadShare records whether one queue is currently using a part of the memory that its agent has for reading messages
// ahead. See [ReadAhead].
type ReadShare struct{ claimed bool }

// Update records whether the queue needs a part of the agent's read-ahead memory, according to the claim flag. It
// returns how many bytes each queue that needs memory is currently allowed to use. If the pool is nil, it returns the
// default limit for one queue.
func (s *ReadShare) Update(pool *ReadAhead, claim bool) int {
	switch {
	case pool == nil:
		return backlog.DefaultLimit
	case claim && !s.claimed:
		pool.queues.Add(1)
	case !claim && s.claimed:
		pool.queues.Add(-1)
	}
	s.claimed = claim
	return min(backlog.DefaultLimit, ReadAheadBytes/int(max(pool.queues.Load(), 1)))
}
