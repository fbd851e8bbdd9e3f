package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// mayPark reports whether a request for jobs from queue s is allowed to park, which means to wait at the queue's leader
// until a job arrives. A parked request accepts the next job unconditionally, so all of these must hold:
//
//   - The capsule has no other queue.
//   - The queue needs no consumer lease, and no consumer with a higher priority serves it.
//   - The leader has not advised the capsule to isolate jobs that might crash a worker.
//   - No pull needs a prompt response.
func (c *Capsule) mayPark(s *source) bool {
	if !s.canPark || len(c.sources) > 1 || s.standby || s.def.SingleActiveConsumer || s.advice != queue.NoAdvice || c.draining {
		return false
	}
	return !slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.noWait || len(p.messages) > 0 })
}

// recallStaleParkedTake withdraws the capsule's request for jobs that is waiting (parked) at the queue's leader, if
// that request is out of date. It is out of date if parking is no longer allowed, or if it asks for more than the
// pending pulls can now accept.
func (c *Capsule) recallStaleParkedTake(now time.Time) {
	s := c.activeSource
	if s == nil || c.parkedCredit == 0 {
		return
	}
	if o := c.currentOffer(nil, now); !c.mayPark(s) || c.mustNotPark(s) || o.credit < c.parkedCredit || o.accepts > s.accepted || c.takesOneJob(s) && c.parkedCredit > 1 {
		c.parkedCredit = 0
		s.seat.Unpark()
	}
}
