package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// Join sets the agent's incarnation id, boot, as the prefix of all tokens. This lets any agent settle them. Call it
// before the first Hand.
func (b *Book) Join(boot string) { b.tokens = tokenCodec(boot + "-") }

// foreignSettlement is a settlement of a delivery that this registry does not know, usually because another agent made
// it. It must be forwarded to the queue's leader.
type foreignSettlement struct {
	w waiter
	s Settlement
	m *broker.Message
}

// appendForeignLocked appends s to the list of settlements to forward to the leader, and counts it as pending in w's
// call. It is used when this registry did not issue the token, or does not know its outcome. A malformed token is not
// appended, but answered as unknown.
func appendForeignLocked(list []foreignSettlement, w waiter, s *Settlement) []foreignSettlement {
	boot, reference, ok := splitToken(s.token)
	if m, known := broker.Referred(boot, reference); ok && known {
		w.c.pending++
		return append(list, foreignSettlement{w, *s, m})
	}
	w.setLocked(api.StatusUnknown)
	return list
}

// settleForeign forwards a settlement to the queue's leader, and answers its waiter with the leader's status. A
// successful extend also adopts the delivery.
func (b *Book) settleForeign(o foreignSettlement) {
	answer := func(st api.Status) {
		b.mu.Lock()
		defer b.mu.Unlock()
		// If the delivery was adopted in the meantime, this settlement has ended it.
		if e := b.byToken[o.s.token]; e != nil && e.state == live && o.s.result != api.Extend {
			b.closeLocked(e, outcomeUnknown, b.now())
			b.decrementInFlightLocked(1)
		}
		o.w.resolveLocked(st)
	}
	switch o.s.result {
	case api.Ack:
		b.leaders.Finish([]*broker.Message{o.m}, []queue.Settlement{o.s.toQueueSettlement()}, func(st []api.Status) { answer(st[0]) })
	case api.Extend:
		b.leaders.Adopt(o.m, func(st api.Status) {
			if st == api.StatusOK {
				b.adopt(&o)
				b.reportProgress(progress{o.m, o.s.progress})
			}
			answer(st)
		})
	default:
		b.leaders.Return(o.m, o.s.toQueueSettlement(), answer)
	}
}

// adoptedLease is the lease of an adopted delivery if the app's extend request gives no duration.
const adoptedLease = time.Minute

// adopt registers a delivery that another agent incarnation made as a live delivery of this registry. It does nothing
// if the token is already registered, or after Close.
func (b *Book) adopt(o *foreignSettlement) {
	lease := o.s.lease
	if lease == 0 {
		lease = adoptedLease
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || b.byToken[o.s.token] != nil {
		return
	}
	b.outstanding.Add(1)
	now := b.now()
	e := &entry{id: b.outcomes.issue(now), owner: noOwner{}, deliveredAt: now, renewedAt: now, token: o.s.token, m: o.m, written: true, lease: lease, deadline: now + lease}
	b.linkLocked(e)
	b.scheduleExpiryLocked(e.deadline)
}

// noOwner is the Owner of deliveries that were adopted from another agent. They occupy no capsule slot, so there is
// nothing to release.
type noOwner struct{}

func (noOwner) Released(string, int, queue.Result) {}

// Lose handles the deliveries in list, which the leader of the named queue has revoked from this agent. It ends them
// and notifies their apps, with two exceptions. An app that has extended or acked the job at another agent is not
// notified. A cancelled or timed-out job stays live until its app stops, unless the leader has already ended the
// timed-out attempt.
func (b *Book) Lose(name string, list []queue.Holding) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for _, h := range list {
		e := b.byMessage[jobKey{name, h.Seq}]
		switch {
		case e == nil || e.state != live:
		case h.Elsewhere:
			e.written = false // the other agent counts the attempt
			returns = append(returns, b.markLostLocked(e, outcomeUnknown, Revoked, "another agent has taken over the job"))
		case h.Cancelled:
			b.stopLocked(e, api.RevokedCancelled)
		case h.Keep:
			b.stopLocked(e, api.RevokedTimeout)
		default:
			if h.TimedOut {
				b.stopLocked(e, api.RevokedTimeout)
			}
			returns = append(returns, b.markReassignedLocked(e))
		}
	}
	b.returnJobsLocked(returns)
}

// markReassignedLocked ends a live delivery whose job the leader has given, or will give, to another worker. It tells
// the app that the delivery has expired.
func (b *Book) markReassignedLocked(e *entry) pendingReturn {
	b.notifyRevokedLocked(e, "expired")
	return b.markLostLocked(e, outcomeExpired, Expired, "the job went to another worker")
}
