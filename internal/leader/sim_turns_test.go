package leader

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// turnChecker judges in calm profiles who comes first, over all agents, and how long work and credit wait for each other.
type turnChecker struct {
	waiting [2][]*jobRecord    // by level, those that nobody has had, in the order in which they were stored
	count   map[string]int     // of those, by line
	served  map[string]float64 // by line, in this term, by weight; nothing for lines that ran dry
	ended   time.Duration      // when the leader ended; 0: it did not
	began   time.Duration      // the term
	gaps    []time.Duration    // how long messages waited then that nobody had had
}

const (
	// known is how long the leader may take to hear of a message.
	known = 50 * ms
	// idle is how long work and credit may both be there.
	idle = 100 * ms
)

func (t *turnChecker) stored(f *jobRecord) {
	if t.count == nil {
		t.count, t.served = map[string]int{}, map[string]float64{}
	}
	t.waiting[levelOf(f.line)] = append(t.waiting[levelOf(f.line)], f)
	t.count[f.line]++
}

// first returns the oldest message of a level that nobody has had.
func (t *turnChecker) first(level int) *jobRecord {
	w := &t.waiting[level]
	for len(*w) > 0 && ((*w)[0].outs > 0 || (*w)[0].finished) {
		*w = (*w)[1:]
	}
	if len(*w) == 0 {
		return nil
	}
	return (*w)[0]
}

func (t *turnChecker) begun(now time.Duration) {
	clear(t.served)
	t.began = now
}

// ends is called when an agent ends: if it leads, others wait.
func (c *check) ends(a *simAgent) {
	if a.member.Leads() {
		c.ended = c.s.now
	}
}

// out is called for each hand-out that is in the journal.
func (c *check) out(op *journal.Op) {
	f := c.bySeq[op.Seq]
	f.outs++
	f.resumed, f.interrupted = f.interrupted, false
	if c.s.w.rates && op.Origin.Boot == "" && !f.resumed {
		f.startedAt, f.givenBefore = c.s.now, f.given
		c.started("", simRate, simRate)
		c.started(f.line[3:], simTenantRate, simTenantBurst)
	}
	// The last record of a dead leader may still arrive. What its app had has to wait until nobody can believe that it works on it.
	if c.ended > 0 && c.began > c.ended && f.outs == 1 {
		c.gaps = append(c.gaps, c.s.now-max(c.ended, f.at))
		c.ended = 0
	}
	if !c.s.w.calm {
		return
	}
	if f.outs == 1 {
		c.count[f.line]--
	}
	if level := levelOf(f.line); level > 0 {
		if above := c.first(0); above != nil && above.at < c.s.now-known {
			c.fail("inversion", "message %d of level 1 is handed out, %d of level 0 waits", f.id, above.id)
		}
	}
	if c.s.w.backlog {
		c.share(f)
	}
}

// share compares what tenants of a level have had since the term began, as long as they have more.
func (c *check) share(f *jobRecord) {
	weight := func(line string) float64 {
		if line[3:] == "k0" {
			return 3
		}
		return 1
	}
	c.served[f.line] += 1 / weight(f.line)
	for line, n := range c.count { // each by itself
		if n == 0 || c.count[f.line] == 0 || line[:2] != f.line[:2] {
			continue
		}
		if d := math.Abs(c.served[f.line] - c.served[line]); d > 1/weight(f.line)+1/weight(line)+1e-9 {
			c.fail("unfair", "%s has had %.2f, and %s %.2f", f.line, c.served[f.line], line, c.served[line])
		}
	}
}

// waits looks whether there is work, and somebody who could do it.
func (c *check) waits() {
	s := c.s
	s.at(s.now+5*ms, c.waits)
	out := 0
	for _, a := range s.agents {
		out += len(a.held)
	}
	for _, a := range s.agents {
		// Who waited at a leader that was killed, or slept, finds the next one with its next beat.
		if len(a.held) >= s.w.credit || s.w.total > 0 && out >= s.w.total || c.ended > 0 || s.now < max(c.began, a.paused)+s.w.beat {
			a.free = s.now
		}
	}
	for level := range c.waiting {
		f := c.first(level)
		if f == nil || s.now-f.at < idle {
			continue
		}
		for _, a := range s.agents {
			if !a.dead && !a.draining && s.now >= a.paused && len(a.held) < s.w.credit && s.now-a.free > idle {
				c.fail("idle", "message %d waits, and %s has credit", f.id, a.boot)
				return
			}
		}
	}
}
