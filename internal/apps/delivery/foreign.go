package delivery

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Join makes the given id of this agent process the prefix of all delivery tokens. Any other agent can then accept an
// app's ack or nack for such a token. Call Join before the first call of Hand.
func (b *Book) Join(boot string) { b.tokens = tokenCodec(boot + "-") }

// foreignSettlement is an app's report (such as an ack or nack) about a delivery that this registry does not know,
// usually because another agent delivered the job. The report must be forwarded to the queue's leader.
type foreignSettlement struct {
	w waiter
	s Settlement
	m *broker.Message
}

// appendForeignLocked adds the app's report s to a list of reports that will be forwarded to the queue's leader, and
// counts it as pending for the waiter w. It is used if this registry did not issue the report's token, or does not know
// how that delivery ended. If the token is malformed, the list stays unchanged, and the report gets the status unknown.
func appendForeignLocked(list []foreignSettlement, w waiter, s *Settlement) []foreignSettlement {
	if m, ok := referredBy(s.token); ok {
		w.c.pending++
		return append(list, foreignSettlement{w, *s, m})
	}
	w.setLocked(api.StatusUnknown)
	return list
}

// forwarding identifies a result that is on its way to the leader.
type forwarding struct {
	token  string
	result api.Result
}

// settleForeign forwards an app's report about an unknown delivery to the queue's leader, and passes the leader's
// status to the waiting caller. If the report extends the lease and the leader agrees, this registry tracks the
// delivery from then on.
//
// Apps repeat their reports for as long as there is no leader. A repeat waits for the answer to the first report.
func (b *Book) settleForeign(o foreignSettlement) {
	b.mu.Lock()
	if o.s.result == api.Extend {
		a, start := b.adoptLocked(o.s.token, o.m)
		o.s.progress = cmp.Or(o.s.progress, a.extension.progress)
		a.extension, a.waiters = o.s, addWaiterLocked(a.waiters, o.w)
		b.mu.Unlock()
		start()
		return
	}
	key := forwarding{o.s.token, o.s.result}
	repeats, isRepeat := b.forwarded[key]
	if isRepeat {
		repeats = addWaiterLocked(repeats, o.w)
	}
	b.forwarded[key] = repeats
	b.mu.Unlock()
	answer := func(st api.Status) { b.finishForwarding(key, o.w, st) }
	switch {
	case isRepeat:
	case o.s.result == api.Ack:
		how := []queue.Settlement{o.s.toQueueSettlement()}
		b.leaders.Finish([]*broker.Message{o.m}, how, func(st []api.Status) {
			b.mu.Lock()
			o.w.noteOutputLocked(&o.s, &how[0])
			b.mu.Unlock()
			answer(st[0])
		})
	default:
		b.leaders.Return(o.m, o.s.toQueueSettlement(), answer)
	}
}

// finishForwarding passes the leader's status for a forwarded result to its first sender, and answers the repeats as the
// leader would.
func (b *Book) finishForwarding(key forwarding, first waiter, st api.Status) {
	b.mu.Lock()
	defer b.mu.Unlock()
	// If the delivery was adopted in the meantime, this settlement has ended it.
	if e := b.byToken[key.token]; e != nil && e.state == live {
		b.closeLocked(e, outcomeUnknown, b.now())
		b.decrementInFlightLocked(1)
	}
	first.resolveLocked(st)
	if st == api.StatusOK && key.result == api.Ack {
		st = api.StatusAlreadySettled
	}
	for _, w := range b.forwarded[key] {
		w.resolveLocked(st)
	}
	delete(b.forwarded, key)
}

// Lose is called when the leader of the named queue takes running jobs away from this agent. It ends the listed
// deliveries and notifies their apps, with two exceptions:
//
//   - An app is not notified if it has extended or acked the job through another agent.
//   - The delivery of a cancelled or timed-out job continues until its app stops the job. A timed-out delivery ends at
//     once, however, if the leader has already ended the attempt.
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
