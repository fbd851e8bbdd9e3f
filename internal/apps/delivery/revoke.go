package delivery

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// Revoke ends every delivery whose consumer lease has been lost, and returns how many it ended. A consumer lease is the
// exclusive right to consume a queue that has a single active consumer. The jobs are left to the next holder of the
// lease.
//
// The apps are notified at once through their sessions. If an app later reports a job's result, it gets the status
// lease_lost. A report that is already in progress continues, and gets its status from the queue's leader.
func (b *Book) Revoke() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for _, e := range b.byToken { // returnJobsLocked sorts them
		if e.state == live && !e.holdsConsumerLease() {
			returns = append(returns, b.revokeLocked(e))
		}
	}
	b.returnJobsLocked(returns)
	return len(returns)
}

// TrustEnds tells the caller how long it is safe to send the given deliveries to their app. It returns a function that
// gives the earliest expiry of the consumer leases (exclusive rights to consume a queue) under which the jobs were
// fetched. That time moves forward whenever a lease is renewed. TrustEnds returns nil if no delivery depends on a
// consumer lease.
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

// holdsConsumerLease reports whether this agent still has the exclusive right to consume the job's queue (the consumer
// lease) under which it fetched the job. The app's result is accepted only while that holds. It is always true for
// queues without a single active consumer.
func (e *entry) holdsConsumerLease() bool { return e.m.Tenure == nil || e.m.Tenure.Held(time.Now()) }

// revokeLocked ends a delivery because this agent has lost the exclusive right to consume the job's queue (the consumer
// lease). It also notifies the app.
func (b *Book) revokeLocked(e *entry) pendingReturn {
	b.notifyRevokedLocked(e, "lease_lost")
	b.keepOverdueLocked(e)
	e.written = false // the next lease holder counts the attempt
	return b.markLostLocked(e, outcomeLeaseLost, Revoked, "the queue's lease was lost")
}

// notifyRevokedLocked sends a "revoked" event with the given reason to the delivery's session. It does nothing if there
// is no session, or if the app has already been told to stop.
func (b *Book) notifyRevokedLocked(e *entry, reason string) {
	if e.session == nil || e.revoked != "" {
		return
	}
	for s := range e.session.process.sessions { // order does not matter
		if s == e.session || e.mark != "" { // see attachLocked
			s.addEventLocked(api.Event{Event: "revoked", Token: e.token, Reason: reason})
		}
	}
}
