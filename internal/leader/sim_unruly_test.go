package leader

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const simTimeout = 500 * ms

// unruly is a fault profile in which jobs snooze, crash, time out, are cancelled and erased. Revoked handlers run to their end, so the checks of
// overlaps and caps show that they keep their slots.
func unruly(w *faultProfile) {
	w.unruly, w.slow = true, 0.15
	w.alsoDefine(func(def *config.Queue) { def.Timeout, def.FairShare.By = simTimeout, config.ShareByTime })
}

// misbehave may change what becomes of a delivery.
func (a *simAgent) misbehave(h *simHeld) {
	switch s := a.s; {
	case !s.w.unruly:
	case s.p(0.1):
		h.result, h.delay = queue.Snooze, s.between(ms, sec)
		if h.wholeQueue = s.p(0.1); h.wholeQueue {
			h.delay /= 4
		}
	case s.p(0.1):
		h.result, h.stop = queue.Lost, queue.Stop(s.r.Intn(3))
	case s.p(0.01):
		a.erase(h.key, h.seq)
	case s.p(0.1):
		h.of.cancelled = true
		a.after(s.between(0, 20*ms), func() {
			a.member.Do(Do{Purge: &Purge{Cancel: true, From: h.seq, Until: h.seq}}, func(*Answer) {})
		})
	}
}

// erase cancels a tenant's jobs up to a sequence, and has the leader forget the tenant and remove its messages.
func (a *simAgent) erase(key string, upTo uint64) {
	c := a.s.check
	for _, f := range c.all {
		f.cancelled = f.cancelled || f.line[3:] == key && f.seq <= upTo
	}
	c.erasing[key]++
	a.member.Do(Do{Tenant: &Tenant{Erasing: &key}}, func(*Answer) {})
	a.member.Do(Do{Purge: &Purge{Key: &key, Cancel: true, Until: upTo}}, func(*Answer) {
		a.member.Do(Do{Tenant: &Tenant{Key: &key, Erase: &upTo}}, func(answer *Answer) {
			if answer != nil && answer.Tenant != nil {
				c.erasing[key]--
				c.erased[key] = a.s.now
			}
		})
	})
}

// revocable reports whether the leader has a reason to revoke a delivery.
func (c *check) revocable(h *simHeld) bool {
	return c.s.w.unruly && (h.of.cancelled || c.s.now > h.asked+simTimeout)
}

// simSnooze is a confirmed snooze of a key or, for "", of the queue: when its app asked for it, since when it knows that, and how long it
// lasts at least.
type simSnooze struct{ asked, known, until time.Duration }

func (c *check) noteSnooze(h *simHeld, status queue.Status) {
	if h.result == queue.Snooze && !h.givesWay && status == queue.OK && !h.a.silent(h.since) {
		key := h.key
		if h.wholeQueue {
			key = ""
		}
		c.snoozes[key] = simSnooze{h.ends, c.s.now, h.ends + h.delay}
	}
}

func (c *check) checkSnooze(h *simHeld) {
	for _, key := range []string{"", h.key} {
		if z := c.snoozes[key]; h.asked > z.known && c.s.now < z.until && c.erasing[key] == 0 && c.erased[key] < z.asked {
			c.fail("snoozed", "message %d of %s", h.of.id, h.key)
		}
	}
}
