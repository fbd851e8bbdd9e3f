package agentwide

import (
	"sync"
	"time"
)

// Balance spreads leadership over a fleet. The members of one agent share one. It is safe for several goroutines, and a nil Balance
// never hands a queue over.
type Balance struct {
	mu   sync.Mutex
	led  int
	next time.Time // no hand-over before
}

// Imbalance is how many more queues an agent must lead than a peer to give it one. A hand-over narrows the gap by two; the rest
// absorbs hand-overs that the peer's count does not include yet, so that none comes back.
const Imbalance = 4

// Add changes the number of queues that the agent leads, and returns it.
func (b *Balance) Add(n int) int {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.led += n
	return b.led
}

// Yield reports whether to give a queue to a peer that leads a number of them, and if so allows no other for a pause.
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
