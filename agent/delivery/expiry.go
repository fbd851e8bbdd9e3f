package delivery

import "time"

// sweepEvery is how often the book forgets old tokens, while it remembers any.
const sweepEvery = time.Minute

// runExpiry ends leases at their deadlines, and forgets old tokens.
func (b *Book) runExpiry() {
	timer := time.NewTimer(never)
	defer timer.Stop()
	var nextSweep instant
	for {
		b.mu.Lock()
		now := b.now()
		b.expiryArmed = b.expireLocked(now)
		if now >= nextSweep {
			b.memory.sweep(now)
			nextSweep = now + sweepEvery
		}
		if len(b.memory.chunks) > 0 {
			b.expiryArmed = min(b.expiryArmed, nextSweep)
		}
		timer.Reset(b.expiryArmed - now)
		b.mu.Unlock()
		select {
		case <-timer.C:
		case <-b.wakeExpiry:
		case <-b.stop:
			return
		}
	}
}

// expireLocked ends the leases that are over, and returns when the next one is. It looks at all deliveries: that is rare, because hardly
// any live as long as their lease.
func (b *Book) expireLocked(now instant) (next instant) {
	next = never
	var backs []giveBack
	for _, e := range b.byMessage { // sorted below
		if e.state == live {
			b.checkLimitLocked(e, now)
		}
		switch {
		case e.state != live: // its settlement is being carried out
		case e.deadline > now:
			next = min(next, e.due())
		default:
			b.tellRevokedLocked(e, "expired")
			backs = append(backs, b.loseLocked(e, fateExpired, Expired, "the lease expired"))
		}
	}
	b.giveBackLocked(backs)
	return next
}
