package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// minOverlapCredit is the least credit that is worth a take of its own while another one is under way. Less waits, and joins the next.
const minOverlapCredit = 64

// takeInOrder asks the first queue that may have a job for an open pull.
func (c *Capsule) takeInOrder(now time.Time) {
	c.chooseEmptying(now)
	offer := c.currentOffer(nil, now)
	for _, s := range c.sources {
		if s.advice == queue.Drain {
			offer = c.currentOffer(c.emptying, now) // earlier queues go first, also before a job that must run alone
		}
		if offer.credit <= c.pendingCredit {
			break
		}
		s.passedOverSince = time.Time{}
		if s.advice != queue.NoAdvice && offer.accepts < s.accepted {
			s.skipUntil = time.Time{} // it was dry only for busier workers
		}
		if c.shouldPoll(s, now) {
			if !c.awaitsSettlements(s) { // else later queues wait too: busy workers always have settlements under way
				c.sendTake(s, offer, now)
			}
			return
		}
		if s == c.activeSource || s.leaderless && now.Sub(s.leaderlessSince) < leaderlessTimeout {
			break // it may have something, and comes first
		}
	}
}

// shouldPoll reports whether a queue may have something for the capsule now.
func (c *Capsule) shouldPoll(s *source, now time.Time) bool {
	switch {
	case !s.defined || now.Before(s.skipUntil) && !c.mayPark(s):
		return false
	case s.standby && now.Before(s.nextStandbyPoll):
		return false
	case s.def.SingleActiveConsumer:
		return s.tenure != nil && !s.handOver && s.load.Jobs() == 0 && s.tenure.Trusted(now)
	}
	return true
}

// awaitsSettlements reports whether a queue cannot be asked yet: what is being settled may make room for a message that comes first.
func (c *Capsule) awaitsSettlements(s *source) bool {
	return !s.unconstrained && !s.def.SingleActiveConsumer && !c.allSettled()
}

// mayOverlap reports whether a queue may be asked again before it has answered. A take costs several round trips, and handlers that became
// free meanwhile should not wait for two of them. It needs a plain backlog: the last answer was full, and no rule depends on what the open
// take brings.
func (c *Capsule) mayOverlap(s *source, credit int) bool {
	return s == c.activeSource && credit >= minOverlapCredit && s.unconstrained && !s.empty && !s.standby && !s.def.SingleActiveConsumer && s.advice == queue.NoAdvice
}

// sendTake asks a queue's leader for the credit that no other take covers, unless it must wait for that one.
func (c *Capsule) sendTake(s *source, o offer, now time.Time) {
	o.credit -= c.pendingCredit
	switch {
	case c.activeSource == nil:
		c.activeSource, c.takeSentAt = s, now
	case c.mayOverlap(s, o.credit):
		o.accepts = queue.AcceptsShared // the open take may fill any worker
	default:
		return
	}
	if s.def.SingleActiveConsumer {
		o.credit = 1
	}
	if c.isRoundRobin() {
		o.credit = c.useQuota(s, o.credit)
	}
	c.pendingCredit += o.credit
	s.accepted = o.accepts
	wakeups, tenure := s.wakeups, s.tenure
	sure := slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.noWait && len(p.messages) == 0 })
	take := leader.Take{Max: o.credit, Accepts: o.accepts, Fence: tenure.Fence(), Sure: sure, Park: c.mayPark(s)}
	take.TopUp = slices.ContainsFunc(c.pulls, func(p *pull) bool { return len(p.messages) > 0 })
	if take.Park {
		c.parkedCredit = o.credit
	}
	s.seat.Take(take, func(r leader.TakeResult) {
		messages := make([]*broker.Message, len(r.Taken))
		for i := range r.Taken {
			messages[i] = c.o.Message(s.name, &r, i, tenure)
			messages[i].Job = &r.Jobs[i]
		}
		c.update(func(now time.Time) {
			c.recordTakeResult(s, &r, s.wakeups != wakeups, now)
			c.pendingCredit, c.takeSentAt = c.pendingCredit-o.credit, now
			if c.pendingCredit == 0 {
				c.activeSource, c.parkedCredit = nil, 0
			}
			c.assign(s, messages, now)
		})
	})
}

// recordTakeResult handles a leader's answer. called is true if the leader has announced new work since the request.
func (c *Capsule) recordTakeResult(s *source, r *leader.TakeResult, woken bool, now time.Time) {
	if r.State != leader.Wait { // else nobody leads the queue yet
		c.takes++
		if len(r.Taken) == 0 {
			c.emptyTakes++
		}
		c.o.Taken(s.name, len(r.Taken))
	}
	if r.State == leader.Wait && !s.leaderless {
		s.leaderlessSince = now
	}
	s.latency = now.Sub(c.takeSentAt)
	s.empty, s.canPark = r.State == leader.Dry, r.Parks
	s.leaderless, s.unconstrained = r.State == leader.Wait, r.State != leader.Wait && !r.Tight
	if s.standby {
		s.nextStandbyPoll = now.Add(standbyPollFactor * c.o.PollInterval)
	}
	switch {
	case r.State == leader.Dry && !woken:
		others := -s.latency // it is not asked again before all of them were
		for _, one := range c.sources {
			others += one.latency
		}
		s.skipUntil = now.Add(max(c.o.PollInterval, 2*others))
	case r.State == leader.Wait || r.State == leader.LeaseLost:
		s.skipUntil = now.Add(leaderRetryDelay)
	default:
		// The leader announces work only to members that it has just told "dry". A parked take is sent during the pause after such an
		// answer, so that pause has to end here, or the capsule would wait for its next poll.
		s.skipUntil = time.Time{}
	}
}
