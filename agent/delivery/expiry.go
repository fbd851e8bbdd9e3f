package delivery

import "time"

// sweepInterval is how often the book forgets old tokens, while it remembers any.
const sweepInterval = time.Minute

// runExpiry ends leases at their deadlines, and forgets old tokens.
func (b *Book) runExpiry() {
	timer := time.NewTimer(never)
	defer timer.Stop()
	var nextSweep instant
	for {
		b.mu.Lock()
		now := b.now()
		b.nextExpiryCheck = b.expireLocked(now)
		if now >= nextSweep {
			b.outcomes.sweep(now)
			nextSweep = now + sweepInterval
		}
		if len(b.outcomes.chunks) > 0 {
			b.nextExpiryCheck = min(b.nextExpiryCheck, nextSweep)
		}
		timer.Reset(b.nextExpiryCheck - now)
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
	var returns []pendingReturn
	for _, e := range b.byMessage { // sorted below
		if e.state == live {
			b.checkLimitLocked(e, now)
		}
		switch {
		case e.state != live: // its settlement is being carried out
		case e.deadline > now:
			next = min(next, e.nextCheck())
		default:
			b.notifyRevokedLocked(e, "expired")
			returns = append(returns, b.markLostLocked(e, outcomeExpired, Expired, "the lease expired"))
		}
	}
	b.returnJobsLocked(returns)
	return next
}
