package client

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	defaultAbandonAfter = 5 * time.Second
	// timeoutGrace is how long after a job's time limit the worker waits for the agent's revocation, before it revokes
	// the job itself.
	timeoutGrace = 250 * time.Millisecond
	// minOutage is the minimum time without an agent after which the worker treats its running jobs as lost. It equals
	// the default ack_wait, after which the leader redelivers the jobs of a silent agent.
	minOutage = 30 * time.Second
	// restartWait is how long a stopping worker waits for the successor of a drained agent. The successor has ten
	// seconds, and the worker needs one more attempt to find it.
	restartWait = 10*time.Second + maxBackoff
)

// revoke cancels the context of the running job with this token, because the job was taken away from the worker. If the
// token is unknown and a pull is in flight, it saves the revocation for when the job arrives.
func (w *worker) revoke(token, reason string) {
	j := w.held[token]
	if j == nil && w.pullsInFlight > 0 {
		if len(w.earlyRevocations) > w.concurrency {
			clear(w.earlyRevocations) // mostly settled jobs; a lease extension detects the others
		}
		w.earlyRevocations[token] = reason
	}
	if slices.Contains(w.buffer.waiting, j) {
		w.giveBack(j)
	}
	if j == nil || !j.running || j.revoked != "" {
		return
	}
	// The response to a lease extension reports a timeout as expired, and can arrive before the session's timeout
	// event.
	if reason == api.RevokedExpired && !j.TimeoutAt.IsZero() && time.Until(j.TimeoutAt) < timeoutGrace {
		reason = api.RevokedTimeout
	}
	j.revoked = reason
	w.log.Warn("client: a message was revoked", j.facts("attempt", j.Attempt, "reason", reason)...)
	if reason != api.RevokedTimeout {
		j.cancel(fmt.Errorf("%w: %s", ErrRevoked, reason))
		if w.toldToStop {
			w.abandonLater(j)
		}
		return
	}
	j.ignoreAck, j.timedOut = true, true
	j.cancel(ErrTimeout)
	w.abandonLater(j)
}

// after runs f on the worker's loop once d has passed. Stopping the returned timer before it fires cancels the call.
func (w *worker) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { w.post(f) })
}

// watchTimeout starts a timer for the job's time limit, if it has one. The timer enforces the limit even if the agent
// is unreachable, or has already revoked the job for another reason.
func (w *worker) watchTimeout(j *job) {
	if j.TimeoutAt.IsZero() {
		return
	}
	j.timeoutTimer = w.after(time.Until(j.TimeoutAt)+timeoutGrace, func() {
		w.revoke(j.Token, api.RevokedTimeout)
		j.timedOut = true
		w.abandonLater(j)
	})
}

// abandonRevokedLater makes a stopping worker abandon the handlers of jobs that are no longer its own, now and in future.
// Those that have timed out are already on their way to that.
func (w *worker) abandonRevokedLater() {
	w.toldToStop = true
	for _, j := range w.held {
		if j.running && j.revoked != "" && !j.timedOut {
			w.abandonLater(j)
		}
	}
}

// abandonLater gives a revoked job's handler abandonAfter to return, and then abandons it.
func (w *worker) abandonLater(j *job) {
	if j.timeoutTimer != nil {
		j.timeoutTimer.Stop()
	}
	j.timeoutTimer = w.after(w.abandonAfter, func() { w.abandon(j) })
}

// abandon stops waiting for a handler that ignores its revocation. Once the handlers that ignore their time limits
// occupy half of the slots, it stops the worker with ErrAbandoned.
func (w *worker) abandon(j *job) {
	if !j.running || w.abandoned[j] {
		return
	}
	w.abandoned[j] = true
	facts := j.facts("reason", j.revoked, "stack", w.stacks.find(j))
	if !j.timedOut {
		w.log.Error("client: a handler ignores its revocation and is abandoned, because the worker is stopping", facts...)
		return
	}
	w.log.Error("client: a handler ignores its time limit and is abandoned", facts...)
	var names []string
	for j := range w.abandoned {
		if j.timedOut {
			names = append(names, fmt.Sprintf("job %d of %s (key %q)", j.Seq, j.Queue, j.Key))
		}
	}
	if 2*len(names) < w.concurrency {
		return
	}
	slices.Sort(names)
	w.err = fmt.Errorf("%w: %s", ErrAbandoned, strings.Join(names, ", "))
}

// longestOutage returns how long a running job survives without an agent: one lease period, and at least minOutage.
func (w *worker) longestOutage() time.Duration {
	return max(extensionsPerLease*w.extendPeriod, minOutage)
}

// handleSessionEnd starts a timer when the session is lost. If no new session is open after longestOutage, the timer
// revokes all running jobs. The worker must do this itself, because no agent is there to send the revocations.
func (w *worker) handleSessionEnd() {
	w.session, w.runningInSession = nil, 0
	w.forgetWaiting()
	if w.running == 0 {
		return
	}
	last := w.sessions
	if w.agentDrained {
		w.after(restartWait, func() {
			if w.sessions == last {
				w.agentStopped = true
				w.cutOffJobs()
			}
		})
	}
	w.after(w.longestOutage(), func() {
		if w.sessions != last {
			return
		}
		for token, j := range w.held {
			j.ignoreAck = true
			w.revoke(token, api.RevokedExpired)
		}
	})
}

// cutOffJobs revokes the running jobs if the worker is stopping and its agent has stopped, so that the handlers can save
// their state before a supervisor kills them. These jobs get no result: a later agent would count a failure as an
// attempt, but it excuses a job that a stop has cut off.
func (w *worker) cutOffJobs() {
	if !w.toldToStop || !w.agentStopped {
		return
	}
	for token, j := range w.held {
		if j.running && j.revoked == "" {
			j.cutOff = true
			w.revoke(token, api.RevokedExpired)
		}
	}
}
