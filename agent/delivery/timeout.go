package delivery

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/queue"
)

// stopLocked tells a live delivery's app to stop. The first reason stands.
func (b *Book) stopLocked(e *entry, reason string) {
	if e.revoked == "" {
		b.notifyRevokedLocked(e, reason)
		e.revoked, e.timeoutAt, e.stoppedAt = reason, 0, b.now()
	}
}

// checkLimitLocked stops a live delivery that has reached its time limit before the end of its lease. The agent runs this clock, so the
// limit also holds while the queue has no leader.
func (b *Book) checkLimitLocked(e *entry, now instant) {
	if e.timeoutAt > 0 && e.timeoutAt <= min(now, e.deadline) {
		b.stopLocked(e, api.RevokedTimeout)
	}
}

// nextCheck returns when the expiry loop must look at a live delivery next.
func (e *entry) nextCheck() instant {
	if e.timeoutAt > 0 {
		return min(e.timeoutAt, e.deadline)
	}
	return e.deadline
}

// timeoutReturn returns the failure of an attempt that reached its time limit. Of its app's settlement only the cost counts.
func (e *entry) timeoutReturn(cost *int64) pendingReturn {
	reason := "timeout: the attempt reached its time limit"
	if e.m.TimeLimit > 0 { // only the leader knows that of an adopted delivery
		reason = fmt.Sprintf("timeout: the attempt took longer than %v", e.m.TimeLimit)
	}
	how := queue.Settlement{Result: queue.TimedOut, Delay: queue.Backoff, Reason: reason, Cost: cost}
	if e.blockedSince(e.stoppedAt) {
		e.markCrashed(&how)
	}
	return pendingReturn{m: e.m, entry: e, result: TimedOut, settlement: how}
}

// statusAfterTimeout turns the leader's answer into the app's: the leader recorded the timeout, not what the app said.
func statusAfterTimeout(st api.Status) api.Status {
	if st == api.StatusCancelled || st == api.StatusLeaseLost {
		return st
	}
	return api.StatusExpired
}
