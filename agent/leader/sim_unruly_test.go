package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const simTimeout = 500 * ms

// unruly is a weather in which jobs snooze, crash, time out and are cancelled. Revoked handlers run to their end, so the checks of
// overlaps and caps show that they keep their slots.
func unruly(w *weather) {
	w.unruly, w.slow = true, 0.15
	w.define = func(def *config.Queue) { def.Timeout, def.FairShare.By = simTimeout, config.ShareByTime }
}

// misbehave may change what becomes of a delivery.
func (a *simAgent) misbehave(h *simHeld) {
	switch s := a.s; {
	case !s.w.unruly:
	case s.p(0.1):
		h.result, h.delay = queue.Snooze, s.between(ms, sec)
	case s.p(0.1):
		h.result = queue.Lost
	case s.p(0.1):
		h.of.cancelled = true
		a.after(s.between(0, 20*ms), func() {
			a.member.Do(Do{Purge: &Purge{Cancel: true, From: h.seq, Until: h.seq}}, func(*Answer) {})
		})
	}
}

// revocable reports whether the leader has a reason to revoke a delivery.
func (c *check) revocable(h *simHeld) bool {
	return c.s.w.unruly && (h.of.cancelled || c.s.now > h.asked+simTimeout)
}

// simSnooze is a confirmed snooze of a key: since when its app knows that, and how long it lasts at least.
type simSnooze struct{ known, until time.Duration }

func (c *check) noteSnooze(h *simHeld, status queue.Status) {
	if h.result == queue.Snooze && status == queue.OK && !h.a.silent(h.since) {
		c.snoozes[h.key] = simSnooze{c.s.now, h.ends + h.delay}
	}
}

func (c *check) judgeSnooze(h *simHeld) {
	if z := c.snoozes[h.key]; h.asked > z.known && c.s.now < z.until {
		c.fail("snoozed", "message %d of %s", h.of.id, h.key)
	}
}
