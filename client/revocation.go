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
	// timeoutGrace is how long past a time limit the worker waits for the agent's revocation before it revokes the job itself.
	timeoutGrace = 250 * time.Millisecond
	// minOutage is the least time without an agent after which running jobs are presumed lost. It is the default ack_wait, after which
	// a leader hands out the jobs of a silent agent again.
	minOutage = 30 * time.Second
)

// revoke cancels the handler of a message that this worker has lost.
func (w *worker) revoke(token, reason string) {
	j := w.held[token]
	if j == nil && w.pullsInFlight > 0 {
		if len(w.earlyRevocations) > w.concurrency {
			clear(w.earlyRevocations) // mostly jobs that were settled already; an extension reveals the others
		}
		w.earlyRevocations[token] = reason
	}
	if j == nil || !j.running || j.revoked != "" {
		return
	}
	// The answer to an extension says expired for a timeout too, and can overtake the session's event.
	if reason == api.RevokedExpired && !j.TimeoutAt.IsZero() && time.Until(j.TimeoutAt) < timeoutGrace {
		reason = api.RevokedTimeout
	}
	j.revoked = reason
	w.log.Warn("client: a message was revoked", "queue", j.Queue, "seq", j.Seq, "reason", reason)
	if reason != api.RevokedTimeout {
		j.cancel(fmt.Errorf("%w: %s", ErrRevoked, reason))
		return
	}
	j.ignoreAck = true
	j.cancel(ErrTimeout)
	w.abandonLater(j)
}

// after has the worker's goroutine call f after d.
func (w *worker) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { w.post(f) })
}

// watchTimeout enforces a job's time limit even if the agent is away by then, or has revoked the job for another reason.
func (w *worker) watchTimeout(j *job) {
	if j.TimeoutAt.IsZero() {
		return
	}
	j.timeoutTimer = w.after(time.Until(j.TimeoutAt)+timeoutGrace, func() {
		w.revoke(j.Token, api.RevokedTimeout)
		w.abandonLater(j)
	})
}

func (w *worker) abandonLater(j *job) {
	if j.timeoutTimer != nil {
		j.timeoutTimer.Stop()
	}
	j.timeoutTimer = w.after(w.abandonAfter, func() { w.abandon(j) })
}

// abandon stops waiting for a handler, and ends the worker when such handlers fill half of its slots.
func (w *worker) abandon(j *job) {
	if !j.running || w.abandoned[j] {
		return
	}
	w.abandoned[j] = true
	w.log.Error("client: a handler ignores its time limit and is abandoned", "queue", j.Queue, "seq", j.Seq, "key", j.Key)
	if 2*len(w.abandoned) < w.concurrency {
		return
	}
	names := make([]string, 0, len(w.abandoned))
	for j := range w.abandoned {
		names = append(names, fmt.Sprintf("job %d of %s (key %q)", j.Seq, j.Queue, j.Key))
	}
	slices.Sort(names)
	w.err = fmt.Errorf("%w: %s", ErrAbandoned, strings.Join(names, ", "))
}

// handleSessionEnd revokes the running jobs unless an agent is back within their lease: nobody else can tell their handlers.
func (w *worker) handleSessionEnd() {
	w.session = nil
	if w.running == 0 {
		return
	}
	last := w.sessions
	w.after(max(extensionsPerLease*w.extendPeriod, minOutage), func() {
		if w.sessions != last {
			return
		}
		for token, j := range w.held {
			j.ignoreAck = true
			w.revoke(token, api.RevokedExpired)
		}
	})
}
