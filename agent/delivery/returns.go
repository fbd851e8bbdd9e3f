package delivery

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// pendingReturn is one message on its way back to its queue.
type pendingReturn struct {
	m          *broker.Message
	settlement queue.Settlement // but for which message it is
	result     Result           // what the observer is told
	fromApp    bool             // its app waits for the answer
	entry      *entry           // nothing but an owner, if no app has had the message
}

// markLostLocked ends a live delivery that its app has not settled, and returns the message to give back. It
// counts as an attempt once the answer was written.
func (b *Book) markLostLocked(e *entry, f outcome, result Result, reason string) pendingReturn {
	ret := pendingReturn{m: e.m, entry: e, result: result, settlement: queue.Settlement{Result: e.lossResult(), Reason: reason}}
	switch {
	case !e.written:
	case e.revoked == api.RevokedTimeout:
		ret = e.timeoutReturn(nil)
	case result == Drained:
		ret.settlement.Stop = queue.AgentStop
	case result == SessionLost && e.session.stopping:
		ret.settlement.Stop, ret.settlement.Reason = queue.WorkerStop, "the worker stopped while the job was running"
	case result == SessionLost, result == Expired && e.blockedSince(b.now()):
		e.markCrashed(&ret.settlement)
	case result == Expired && e.owner == (noOwner{}): // an adopted delivery has no session, so this is how its worker's crash shows
		ret.settlement.Crashed = true
	}
	if result == Expired && e.written && e.session != nil {
		e.session.process.hadExpiredLease = true
	}
	if f == outcomeExpired && e.m.Boot != "" && !b.closed {
		b.unconfirmed[e.id] = nil
	}
	b.closeLocked(e, f, b.now())
	return ret
}

// returnJobsLocked gives messages back, or up, that left their apps' hands for one cause: one after the other, in ascending order of
// their sequences, because the first one back may be taken before the next. After Close nothing goes back.
func (b *Book) returnJobsLocked(returns []pendingReturn) {
	if len(returns) == 0 || b.closed {
		return
	}
	slices.SortStableFunc(returns, func(x, y pendingReturn) int {
		return cmp.Or(cmp.Compare(x.m.Seq, y.m.Seq), cmp.Compare(x.m.Queue, y.m.Queue))
	})
	b.loops.Go(func() {
		for _, ret := range returns {
			ret.settlement.Said = ret.fromApp && ret.result == TimedOut
			b.leaders.Return(ret.m, ret.settlement, func(st api.Status) { b.finishReturn(ret, st) })
		}
	})
}

// finishReturn takes the outcome of a Return.
func (b *Book) finishReturn(ret pendingReturn, st api.Status) {
	e, how := ret.entry, ret.result
	fromApp := ret.fromApp // else it was lost: how is known, whatever became of the message
	notOurs := st == api.StatusExpired || how != TimedOut && (st == api.StatusCancelled || st == api.StatusAlreadySettled)
	if how == TimedOut {
		st = statusAfterTimeout(st)
	} else if fromApp {
		how = finalResult(how, st)
	}
	if how != undelivered { // messages that were never handed out were no delivery
		b.observeEnd(ret.m, how, e.deliveredAt, e.settledAt)
	}
	e.owner.Released(ret.m.Queue, 1, ret.settlement.Result)
	b.mu.Lock()
	b.decrementInFlightLocked(1)
	if fromApp { // as with an ack: a pull that brought the settlement may need the slot
		b.completeSettlementLocked(e, st, b.now())
	} else if notOurs {
		b.outcomes.forget(e.id) // its app has extended or acked it at another agent, or it was cancelled: the leader knows what became of it
	}
	forLeader := b.resolveUnconfirmedLocked(e.id, notOurs)
	b.mu.Unlock()
	for _, o := range forLeader {
		b.settleForeign(o)
	}
}

// resolveUnconfirmedLocked ends the wait of the settlements that came while a delivery was being given back. If that delivery was no longer this
// book's, it returns them for the leader to answer.
func (b *Book) resolveUnconfirmedLocked(id uint64, notOurs bool) (forLeader []foreignSettlement) {
	waiting := b.unconfirmed[id]
	delete(b.unconfirmed, id)
	if notOurs {
		return waiting
	}
	for _, o := range waiting {
		o.w.resolveLocked(api.StatusExpired)
	}
	return nil
}

// ReturnAll ends a drain: it tells apps to stop, and gives all messages that they still hold back to their queues. These are
// excused attempts, because their handlers have run; messages that are handed out later are none. Settlements that have begun are completed.
func (b *Book) ReturnAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leaving = true
	var returns []pendingReturn
	for _, e := range b.byToken { // sorted below
		if e.state == live {
			b.notifyRevokedLocked(e, api.RevokedExpired)
			returns = append(returns, b.markLostLocked(e, outcomeExpired, Drained, "the agent stopped while the job was running"))
		}
	}
	b.returnJobsLocked(returns)
}
