package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// rotation is the state of a capsule that serves its queues in turns. It works in rounds. A round gives each queue the same quota, and
// ends when no queue that may have work has any left. Rotating takes alone would not be fair, because their credits differ.
type rotation struct {
	on   bool
	next int // the index at which the search for a queue begins
}

// SetTurns sets whether the queues are served in turns, instead of in strict order.
func (c *Capsule) SetTurns(on bool) { c.update(func(time.Time) { c.rotation.on = on }) }

func (c *Capsule) isRoundRobin() bool { return c.rotation.on && len(c.sources) > 1 }

// takeRoundRobin asks the next queue that may have a job for an open pull, and has quota left.
func (c *Capsule) takeRoundRobin(now time.Time) {
	c.chooseEmptying(now)
	offer := c.currentOffer(c.emptying, now) // no queue goes before a job that must run alone
	credit := offer.credit - c.pendingCredit
	if credit <= 0 {
		return
	}
	var first, due *source
	ready := 0
	for i := range c.sources {
		s := c.sources[(c.rotation.next+i)%len(c.sources)]
		if s.advice != queue.NoAdvice && offer.accepts < s.accepted {
			s.skipUntil = time.Time{} // it was dry only for busier workers
		}
		if !c.shouldPoll(s, now) {
			continue
		}
		if ready++; first == nil {
			first = s
		}
		if due == nil && s.quota > 0 {
			due = s
		}
	}
	if ready == 0 {
		return
	}
	if due == nil {
		for _, s := range c.sources {
			s.quota = (credit + ready - 1) / ready
		}
		due = first
	}
	if !c.awaitsSettlements(due) {
		c.sendTake(due, offer, now)
	}
}

// useQuota returns how much of a credit a queue is asked for, and passes the turn on.
func (c *Capsule) useQuota(s *source, credit int) int {
	credit = min(credit, s.quota)
	s.quota -= credit
	c.rotation.next = slices.Index(c.sources, s) + 1
	return credit
}
