package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// mayPark reports whether a take (a request for jobs) may wait at the leader of s until a job arrives. A parked take
// accepts the next job unconditionally. It is therefore allowed only if there is no other queue, consumer lease,
// higher-priority consumer or isolation advice, and no pull needs a prompt response.
func (c *Capsule) mayPark(s *source) bool {
	if !s.canPark || len(c.sources) > 1 || s.standby || s.def.SingleActiveConsumer || s.advice != queue.NoAdvice || c.draining {
		return false
	}
	return !slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.noWait || len(p.messages) > 0 })
}

// recallStaleParkedTake recalls the request for jobs that is waiting at the leader, if it may no longer wait there or
// asks for more than the open pulls can now accept.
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
