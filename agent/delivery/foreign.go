package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// Join sets the prefix of this book's tokens, which makes them good at every agent. Call it before the first Hand.
func (b *Book) Join(boot string) { b.tokens = tokenCodec(boot + "-") }

// foreignSettlement is a settlement of a delivery that this book does not know.
type foreignSettlement struct {
	w waiter
	s Settlement
	m *broker.Message
}

// appendForeignLocked adds a settlement to those that are left to the queue's leader, because this book has not made its token, or
// does not know what became of it. Anything that was never a token is answered as unknown.
func appendForeignLocked(list []foreignSettlement, w waiter, s *Settlement) []foreignSettlement {
	boot, reference, ok := splitToken(s.token)
	if m, known := broker.Referred(boot, reference); ok && known {
		w.c.pending++
		return append(list, foreignSettlement{w, *s, m})
	}
	w.setLocked(api.StatusUnknown)
	return list
}

func (b *Book) settleForeign(o foreignSettlement) {
	answer := func(st api.Status) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if e := b.byToken[o.s.token]; e != nil && e.state == live && o.s.result != api.Extend { // adopted meanwhile, and over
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

// adoptedLease is how long an adopted delivery lasts when its app does not say.
const adoptedLease = time.Minute

// adopt makes a live delivery of one that another run of an agent made.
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

// noOwner is the owner of adopted deliveries: they take no slot.
type noOwner struct{}

func (noOwner) Released(string, int, queue.Result) {}

// Lose ends deliveries of which the leader of a queue says that they are not this agent's any more, and tells the apps that have them.
// Apps that went to other agents with theirs, and extended or acked them there, are told nothing. A message that was cancelled or timed out
// is its app's until that stops.
func (b *Book) Lose(name string, list []queue.Holding) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for _, h := range list {
		e := b.byMessage[jobKey{name, h.Seq}]
		switch {
		case e == nil || e.state != live:
		case h.Elsewhere:
			e.written = false // another agent counts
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

// markReassignedLocked ends a live delivery whose message another app has, or will get.
func (b *Book) markReassignedLocked(e *entry) pendingReturn {
	b.notifyRevokedLocked(e, "expired")
	return b.markLostLocked(e, outcomeExpired, Expired, "the job went to another worker")
}
