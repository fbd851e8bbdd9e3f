package delivery

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
)

// Revoke ends the deliveries of tenures that are over, and returns how many there were. Their apps are told at once, by
// their sessions; settling one is answered lease_lost. Nothing goes back: the messages are the next holder's. A
// settlement that is being carried out is completed first; if its outcome stays unknown, it is answered lease_lost too.
func (b *Book) Revoke() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for _, e := range b.byToken { // sorted below
		if e.state == live && !e.holdsConsumerLease() {
			returns = append(returns, b.revokeLocked(e))
		}
	}
	b.returnJobsLocked(returns)
	return len(returns)
}

// TrustEnds returns a function that tells when, as things stand, the first of the tenures ends that deliveries were taken in: until
// then they may be written to their app. Each renewal moves it. It is nil when there is no such time.
func TrustEnds(ds []Delivery) func() time.Time {
	var tenures []*broker.Tenure
	for i := range ds {
		if t := ds[i].Message.Tenure; t != nil && !slices.Contains(tenures, t) {
			tenures = append(tenures, t)
		}
	}
	if tenures == nil {
		return nil
	}
	return func() time.Time {
		first := tenures[0].Until()
		for _, t := range tenures[1:] {
			if at := t.Until(); at.Before(first) {
				first = at
			}
		}
		return first
	}
}

// holdsConsumerLease reports whether e may be settled.
func (e *entry) holdsConsumerLease() bool { return e.m.Tenure == nil || e.m.Tenure.Held(time.Now()) }

// revokeLocked ends a delivery whose tenure is over.
func (b *Book) revokeLocked(e *entry) pendingReturn {
	b.notifyRevokedLocked(e, "lease_lost")
	e.written = false // it is no attempt here: the next holder counts
	return b.markLostLocked(e, outcomeLeaseLost, Revoked, "the queue's lease was lost")
}

// notifyRevokedLocked tells the app of a delivery that has a session why the message is not its any more, unless it knows.
func (b *Book) notifyRevokedLocked(e *entry, reason string) {
	if e.session != nil && e.revoked == "" {
		e.session.addEventLocked(api.Event{Event: "revoked", Token: e.token, Reason: reason})
	}
}
