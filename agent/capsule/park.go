package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// mayPark reports whether a take may wait at a queue's leader. A parked take accepts the next job unseen, so nothing else may have a
// say: no other queue of the list, no lease, no peer of higher priority, and no pull that needs an answer now.
func (c *Capsule) mayPark(s *source) bool {
	if !s.canPark || len(c.sources) > 1 || s.standby || s.def.SingleActiveConsumer || s.advice != queue.NoAdvice || c.draining {
		return false
	}
	return !slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.noWait || len(p.messages) > 0 })
}

// recallStaleParkedTake recalls the parked take when it asks for more than the pulls now want.
func (c *Capsule) recallStaleParkedTake(now time.Time) {
	s := c.activeSource
	if s == nil || c.parkedCredit == 0 {
		return
	}
	if o := c.currentOffer(nil, now); !c.mayPark(s) || o.credit < c.parkedCredit || o.accepts > s.accepted {
		c.parkedCredit = 0
		s.seat.Unpark()
	}
}
