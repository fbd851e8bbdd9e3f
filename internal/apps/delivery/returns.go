package delivery

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// pendingReturn describes a job that is about to be returned to its queue's leader without being acked.
type pendingReturn struct {
	m          *broker.Message
	settlement queue.Settlement // for the leader; it does not identify the job
	result     Result           // for the Observer
	fromApp    bool             // the app settled the job, and waits for the status
	failed     bool             // the job was rejected because of an error, and not on purpose
	entry      *entry           // has only an owner if the job was never delivered
}

// markLostLocked ends a delivery for which the app has reported no result. Pass the returned value to returnJobsLocked.
// The loss counts as an attempt only if the job was sent to the app. The outcome f is remembered for later requests
// with the delivery's token, and the result argument is reported to the Observer.
func (b *Book) markLostLocked(e *entry, f outcome, result Result, reason string) pendingReturn {
	ret := pendingReturn{m: e.m, entry: e, result: result, settlement: queue.Settlement{Result: e.lossResult(), Reason: reason}}
	switch {
	case !e.written:
	case e.revoked == api.RevokedTimeout && !e.unclaimed: // an unclaimed job may have ended with the stop, long before its limit
		ret = e.timeoutReturn(nil)
	case result == Drained:
		ret.settlement.Stop = queue.AgentStop
	case result == SessionLost && b.expectsStop, result == Expired && e.unclaimed:
		ret.settlement.Stop, ret.settlement.Reason = queue.AgentStop, queue.CutOff
	case result == SessionLost && e.session.stopping:
		ret.settlement.Stop, ret.settlement.Reason = queue.WorkerStop, "the worker stopped while the job was running"
	case result == SessionLost, result == Expired && e.blockedSince(b.now()):
		e.markCrashed(&ret.settlement)
	case result == Expired && e.detached(): // nothing else would show that its worker has crashed
		ret.settlement.Crashed = true
	}
	if result == Expired && e.written && e.session != nil {
		e.session.process.hadExpiredLease = true
		b.keepOverdueLocked(e)
		if e.revoked != api.RevokedCancelled {
			e.session.countLocked(Expired)
		}
	}
	if b.restarts && e.written && result == SessionLost { // the leader may never confirm the return
		b.noteLeftLocked(e, nil)
	}
	if f == outcomeExpired && e.m.Boot != "" && !b.closed {
		b.unconfirmed[e.id] = nil
	}
	b.closeLocked(e, f, b.now())
	return ret
}

// returnJobsLocked hands jobs that were not acked back to their queues' leaders, on a new goroutine. It sends them one
// by one, the lowest sequence first. The order matters because a leader can redeliver the first job before the next one
// arrives. After Close it does nothing.
func (b *Book) returnJobsLocked(returns []pendingReturn) {
	if len(returns) == 0 || b.closed {
		return
	}
	slices.SortStableFunc(returns, func(x, y pendingReturn) int {
		return cmp.Or(cmp.Compare(x.m.Seq, y.m.Seq), cmp.Compare(x.m.Queue, y.m.Queue))
	})
	b.loops.Go(func() {
		for _, ret := range returns {
			if ret.fromApp && ret.result == TimedOut {
				ret.settlement.Said = true
			}
			b.leaders.Return(ret.m, ret.settlement, func(st api.Status) { b.finishReturn(ret, st) })
		}
	})
}

// finishReturn handles the leader's reply after a job was handed back without an ack. It notifies the Observer and
// frees the job's slot. It then answers any requests from the app that were waiting for this reply.
func (b *Book) finishReturn(ret pendingReturn, st api.Status) {
	e, how := ret.entry, ret.result
	fromApp := ret.fromApp // otherwise the delivery was lost, and its result does not depend on st
	notOurs := st == api.StatusExpired || how != TimedOut && (st == api.StatusCancelled || st == api.StatusAlreadySettled)
	if how == TimedOut {
		st = statusAfterTimeout(st)
	} else if fromApp {
		how = finalResult(how, st)
	}
	if how != undelivered { // a job that never reached an app is not a delivery
		b.observer.Ended(ret.m, how, b.durationsOf(e))
	}
	failed := ret.failed || slices.Contains([]queue.Result{queue.Nack, queue.TimedOut, queue.Lost}, ret.settlement.Result)
	if failed && st != api.StatusCancelled && ret.settlement.Stop == 0 {
		wait := queue.Backoff
		if ret.settlement.Result == queue.Nack {
			wait = ret.settlement.Delay
		}
		e.owner.Failed(ret.m, ret.settlement.Result, wait)
	}
	e.owner.Released(ret.m.Queue, 1, ret.settlement.Result)
	b.mu.Lock()
	b.decrementInFlightLocked(1)
	if fromApp { // answer after releasing the slot, which a pull with this settlement may need
		e.session.countLocked(how)
		b.completeSettlementLocked(e, st, b.now())
	} else if notOurs {
		// The app extended or acked the job at another agent, or the job was cancelled. Only the leader knows its
		// outcome.
		b.outcomes.forget(e.id)
	}
	forLeader := b.resolveUnconfirmedLocked(e.id, notOurs)
	b.mu.Unlock()
	for _, o := range forLeader {
		b.settleForeign(o)
	}
}

// resolveUnconfirmedLocked handles an app's late reports (such as acks) for the expired delivery with the given id.
// These reports arrived while the job was being handed back to the queue's leader. Normally they get the status
// expired.
//
// If notOurs is true, the delivery had already moved to another agent or ended elsewhere. The reports are then
// returned, and the caller must forward them to the leader.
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
