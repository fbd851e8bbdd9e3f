package delivery

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// stopLocked tells the app to stop working on a live delivery, and records the reason. It does nothing if the app has
// already been told.
func (b *Book) stopLocked(e *entry, reason string) {
	if e.revoked == "" {
		b.notifyRevokedLocked(e, reason)
		e.revoked, e.timeoutAt, e.stoppedAt = reason, 0, b.now()
	}
}

// checkLimitLocked tells the app to stop a running job that has reached its time limit, unless the job's lease expired
// first. The agent enforces the limit itself, so the limit also applies while the queue has no leader.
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

// timeoutReturn builds the report that tells the queue's leader that an attempt has reached its time limit. The cost
// argument is the cost that the app reported, or nil. Everything else that the app reports after the time limit is
// ignored.
func (e *entry) timeoutReturn(cost *int64) pendingReturn {
	reason := "timeout: the attempt reached its time limit"
	if e.m.TimeLimit > 0 { // it is unknown if the job was adopted without its attempt
		reason = fmt.Sprintf("timeout: the attempt took longer than %v", e.m.TimeLimit)
	}
	how := queue.Settlement{Result: queue.TimedOut, Delay: queue.Backoff, Reason: reason, Cost: cost}
	if e.blockedSince(e.stoppedAt) {
		e.markCrashed(&how)
	}
	return pendingReturn{m: e.m, entry: e, result: TimedOut, settlement: how}
}

// statusAfterTimeout returns the status for an app that reports a job's result after the time limit. The leader has
// recorded a timeout instead of that result, so the status is normally expired. If the leader's status st says that the
// job was cancelled or its consumer lease was lost, st is returned unchanged.
func statusAfterTimeout(st api.Status) api.Status {
	if st == api.StatusCancelled || st == api.StatusLeaseLost {
		return st
	}
	return api.StatusExpired
}
