package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// rotation is the state of a capsule that serves its queues round-robin. In each round, every queue gets the same quota
// of jobs. The round ends when all queues that might have jobs have used up their quotas. Merely alternating requests
// between the queues would be unfair, because requests differ in size.
type rotation struct {
	on   bool
	next int // the index at which the search for the next queue begins
}

// SetTurns sets whether the queues are served round-robin instead of in strict order.
func (c *Capsule) SetTurns(on bool) { c.update(func(time.Time) { c.rotation.on = on }) }

func (c *Capsule) isRoundRobin() bool { return c.rotation.on && len(c.sources) > 1 }

// takeRoundRobin requests jobs from the next queue that may have any and has quota left. If no such queue has quota
// left, it starts a new round.
func (c *Capsule) takeRoundRobin(now time.Time) {
	c.chooseEmptying(now)
	offer := c.currentOffer(c.emptying, now) // no queue takes priority over a job that must run alone
	credit := offer.credit - c.pendingCredit
	if credit <= 0 {
		return
	}
	var first, due *source
	ready := 0
	for i := range c.sources {
		s := c.sources[(c.rotation.next+i)%len(c.sources)]
		if s.advice != queue.NoAdvice && offer.accepts < s.accepted {
			s.skipUntil = time.Time{} // the queue was empty only for busier workers
		}
		if !c.shouldPoll(s, now) || c.awaitsActiveWorker(s, now) {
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
	if !c.awaitsSettlements(due, now) {
		c.sendTake(due, offer, now)
	}
}

// useQuota returns how many jobs to request from queue s in round-robin mode. That is the number that workers can
// accept (credit), capped at what is left of the queue's quota for this round. useQuota deducts the result from the
// quota, and moves the turn to the next queue.
func (c *Capsule) useQuota(s *source, credit int) int {
	credit = min(credit, s.quota)
	s.quota -= credit
	c.rotation.next = slices.Index(c.sources, s) + 1
	return credit
}
