package leases

import "time"

// After an offer that nobody has taken, the next one waits firstOfferPause. The pause doubles with each further one, up
// to maxOfferPause.
const (
	firstOfferPause = time.Second
	maxOfferPause   = 16 * time.Second
)

// offers records how this candidate's offers of the lease have fared.
type offers struct {
	open  bool          // the lease was released for an offer, and nobody has claimed it yet
	pause time.Duration // zero unless nobody has taken the last offer
	next  time.Time     // no offer is made before this time
}

// noteClaim records a new claim of the lease, by this candidate or by another.
func (o *offers) noteClaim(mine bool, now time.Time) {
	switch {
	case !mine:
		*o = offers{}
	case o.open:
		pause := min(max(2*o.pause, firstOfferPause), maxOfferPause)
		*o = offers{pause: pause, next: now.Add(pause)}
	}
}

// Offer starts a handover of the lease to the best peer, whatever its priority. If no other candidate claims the lease
// within about 200 ms of its release, this one claims it again.
//
// Offer reports whether a handover is under way, which [Machine.Idle] completes. It starts none if this candidate does
// not hold the lease or has no peer, or shortly after an offer that nobody has taken.
func (m *Machine) Offer(now time.Time) bool {
	m.expire(now)
	if m.current.fence != 0 && len(m.peers) > 0 && !now.Before(m.offers.next) {
		m.current.offered = true
	}
	m.advance(now)
	return m.current.yielding
}
