package delivery

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/queue"
)

// stopLocked tells the app to stop working on a live delivery, and records the reason. It does nothing if the app has
// already been told.
func (b *Book) stopLocked(e *entry, reason string) {
	if e.revoked == "" {
		b.notifyRevokedLocked(e, reason)
		e.revoked, e.timeoutAt, e.stoppedAt = reason, 0, b.now()
	}
}

// checkLimitLocked tells the app to stop if a live delivery has reached its time limit before its lease expired. The
// agent enforces this limit itself, so it also applies while the queue has no leader.
func (b *Book) checkLimitLocked(e *entry, now instant) {
	if e.timeoutAt > 0 && e.timeoutAt <= min(now, e.deadline) {
		b.stopLocked(e, api.RevokedTimeout)
	}
}

// nextCheck returns when the expiry goroutine must next check this delivery: at its time limit or its lease deadline,
// whichever is earlier.
func (e *entry) nextCheck() instant {
	if e.timeoutAt > 0 {
		return min(e.timeoutAt, e.deadline)
	}
	return e.deadline
}

// timeoutReturn builds the pendingReturn for an attempt that reached its time limit. cost is the cost that the app
// reported, or nil. It is the only part of a late settlement that is kept.
func (e *entry) timeoutReturn(cost *int64) pendingReturn {
	reason := "timeout: the attempt reached its time limit"
	if e.m.TimeLimit > 0 { // for an adopted delivery, only the leader knows the limit
		reason = fmt.Sprintf("timeout: the attempt took longer than %v", e.m.TimeLimit)
	}
	how := queue.Settlement{Result: queue.TimedOut, Delay: queue.Backoff, Reason: reason, Cost: cost}
	if e.blockedSince(e.stoppedAt) {
		e.markCrashed(&how)
	}
	return pendingReturn{m: e.m, entry: e, result: TimedOut, settlement: how}
}

// statusAfterTimeout converts the leader's status for a timed-out attempt into the status for the app. That is expired
// unless the job was cancelled or its consumer lease was lost, because the leader recorded a timeout instead of the
// app's settlement.
func statusAfterTimeout(st api.Status) api.Status {
	if st == api.StatusCancelled || st == api.StatusLeaseLost {
		return st
	}
	return api.StatusExpired
}
