package leader

import (
	"sync"
	"time"
)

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
