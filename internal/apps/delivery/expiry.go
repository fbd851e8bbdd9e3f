package delivery

import "time"

// sweepInterval is how often the registry discards the outcomes of old tokens, as long as it has any.
const sweepInterval = time.Minute

// runExpiry is the goroutine that expires leases at their deadlines, and discards the outcomes of old tokens. It runs
// until Close.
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

// expireLocked tells apps to stop the jobs that have reached their time limit, and ends the deliveries whose lease has
// expired. It returns the next deadline. Scanning all deliveries is acceptable here: few jobs run as long as their
// lease, so this function is rarely called.
func (b *Book) expireLocked(now instant) (next instant) {
	next = never
	var returns []pendingReturn
	for _, e := range b.byMessage { // returnJobsLocked sorts them
		if e.state == live {
			b.checkLimitLocked(e, now)
		}
		switch {
		case e.state != live: // its settlement is in progress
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
