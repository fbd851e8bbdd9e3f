package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/inflight"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// limitedAfter is how long a pull must wait at a full capsule to prove that a handler is idle. A worker that fits the capsule exactly
// also pulls a moment before its settlements are confirmed.
const limitedAfter = 500 * time.Millisecond

// reservedPolls is for how many poll intervals an emptying worker stays reserved after the capsule has last looked at it.
const reservedPolls = 4

// offer is what the open pulls can take together.
type offer struct {
	credit  int
	accepts queue.Accepts // the most that any of their workers does
}

// inFlight returns the number of slots in use. It can fall at any moment, but rises only in assign.
func (c *Capsule) inFlight() (n int) {
	for _, s := range c.sources {
		n += s.load.Jobs()
	}
	return n
}

// currentOffer returns what may be taken now. It leaves out workers that run a job alone or that another capsule empties, and the emptying one
// until it is empty.
func (c *Capsule) currentOffer(emptying *inflight.Worker, now time.Time) offer {
	o := offer{accepts: queue.AcceptsShared}
	free := max(c.concurrency-c.inFlight(), 0)
	for _, p := range c.pulls {
		want, has := p.max-len(p.messages), p.worker.Occupancy()
		if p.worker.ClosedTo(c, now) || p.worker == emptying && has.Jobs > 0 {
			continue
		}
		if !p.settled && free-o.credit < want {
			continue // its own settlements are about to free the slots that it lacks
		}
		if p.settled {
			p.worker.HasRoom(want, c.concurrency)
		}
		o.credit += want
		o.accepts = min(o.accepts, has.Accepts)
	}
	o.credit = min(o.credit, free)
	return o
}

// chooseEmptying picks the least busy worker that pulls, while a leader asks for an empty one. The choice holds until that worker is
// empty: switching would let none get there.
func (c *Capsule) chooseEmptying(now time.Time) {
	var chosen *inflight.Worker
	switch {
	case !slices.ContainsFunc(c.sources, func(s *source) bool { return s.advice == queue.Drain }):
	case c.emptying.Occupancy().Jobs > 0:
		chosen = c.emptying
	default:
		for _, p := range c.pulls {
			if p.worker != nil && (chosen == nil || p.worker.Occupancy().Jobs < chosen.Occupancy().Jobs) {
				chosen = p.worker
			}
		}
	}
	if chosen != c.emptying {
		c.emptying.Reserve(c, now, time.Time{})
	}
	c.emptying = chosen
	chosen.Reserve(c, now, now.Add(reservedPolls*c.o.PollInterval)) // its process may pull from other capsules too
}

// isolating reports whether a pull waits because its worker runs a job alone, or is about to.
func (c *Capsule) isolating(now time.Time) bool {
	return c.emptying != nil || slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.worker.ClosedTo(c, now) })
}

// Advise notes a leader's advice about the isolated jobs that wait in its queue.
func (c *Capsule) Advise(name string, a queue.Advice) {
	c.updateSource(name, func(s *source, _ time.Time) { s.advice = a })
}

// assign gives messages to pulls. One that no pull can take any more goes back.
func (c *Capsule) assign(s *source, messages []*broker.Message, now time.Time) {
	for _, m := range messages {
		p := c.claimSlot(s, m.Job)
		if p == nil {
			go c.o.Unused(m)
			continue
		}
		p.messages = append(p.messages, m)
		c.delivered++
		if len(p.messages) == p.max || m.Job.Isolation() == journal.Alone {
			c.finishPull(p)
		}
	}
	for _, other := range c.sources {
		if len(messages) > 0 && other != s && other.passedOverSince.IsZero() {
			other.passedOverSince = now
		}
	}
}

// The ranks of pulls, from the first to be served to the last.
const (
	rankSettled = iota // its slots are free already
	rankSettling
	rankEmptying
	ranks
)

// claimSlot books a job's slot with the first pull, by rank and then by arrival, whose worker admits it. It returns that pull, or nil.
func (c *Capsule) claimSlot(s *source, j *inflight.Job) *pull {
	if c.stopped || c.draining {
		return nil
	}
	for rank := range ranks {
		for _, p := range c.pulls {
			if c.rank(p) == rank && j.Assign(&s.load, p.worker) {
				return p
			}
		}
	}
	return nil
}

func (c *Capsule) rank(p *pull) int {
	switch {
	case p.worker != nil && p.worker == c.emptying:
		return rankEmptying
	case p.settled:
		return rankSettled
	}
	return rankSettling
}

// updateFullSince notes since when all slots are in use.
func (c *Capsule) updateFullSince(now time.Time) {
	if c.inFlight() < c.concurrency {
		c.fullSince = time.Time{}
	} else if c.fullSince.IsZero() {
		c.fullSince = now
	}
}

// updateLastLimited notes the time if all slots were in use after the last change, although workers have free handlers.
func (c *Capsule) updateLastLimited(now time.Time) {
	if c.fullSince.IsZero() {
		return
	}
	wanted := 0
	for _, p := range c.pulls {
		wanted += p.max
		if wanted > c.concurrency || p.settled && min(now.Sub(p.arrived), now.Sub(c.fullSince)) >= limitedAfter {
			c.lastLimited = now
			return
		}
	}
}

// Limited reports whether the capsule's concurrency has kept free handlers idle in the last few seconds.
func (c *Capsule) Limited() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limitedLocked(time.Now())
}

func (c *Capsule) limitedLocked(now time.Time) bool {
	c.updateLastLimited(now)
	return now.Sub(c.lastLimited) <= demandTimeout
}
