package leader

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// simPatience is how long a prefetched job waits for a handler before it goes back.
const simPatience = 200 * ms

// prefetching is a fault profile in which apps hold three further jobs for each handler.
func prefetching(w *faultProfile) {
	w.handlers, w.credit, w.messages = 2, 8, 4
}

// awaitHandler returns how long a job that takes d waits in the app, and whether it starts then. Otherwise it goes back.
func (a *simAgent) awaitHandler(d time.Duration) (wait time.Duration, starts bool) {
	if a.s.w.handlers == 0 {
		return 0, true
	}
	if a.busyUntil == nil {
		a.busyUntil = make([]time.Duration, a.s.w.handlers)
	}
	slices.Sort(a.busyUntil)
	if wait = max(a.busyUntil[0]-a.s.now, 0); wait > simPatience {
		return simPatience, false
	}
	a.busyUntil[0] = a.s.now + wait + d
	return wait, true
}

// noteUnstarted remembers the attempt of a job that the leader has taken back unstarted.
func (c *check) noteUnstarted(h *simHeld, status queue.Status) {
	if h.result == queue.Unused && status == queue.OK {
		h.of.unstartedAttempt = h.attempt
	}
}

// checkUnstarted checks that going back has cost a job no attempt. Only without faults is no hand-out lost in between.
func (c *check) checkUnstarted(h *simHeld) {
	if before := h.of.unstartedAttempt; before > 0 && c.s.w.steady && h.attempt != before {
		c.fail("attempt used", "message %d went back unstarted as attempt %d, and is now attempt %d", h.of.id, before, h.attempt)
	}
	h.of.unstartedAttempt = 0
}
