package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// overlapCredit is the least credit that is worth a take of its own while another one is under way. Less waits, and joins the next.
const overlapCredit = 64

// askFirst asks the first queue that may have a job for an open pull.
func (c *Capsule) askFirst(now time.Time) {
	c.chooseEmptying(now)
	offer := c.offer(nil, now)
	for _, s := range c.sources {
		if s.advice == queue.Drain {
			offer = c.offer(c.emptying, now) // earlier queues go first, also before a job that must run alone
		}
		if offer.credit <= c.promised {
			break
		}
		s.passed = time.Time{}
		if s.advice != queue.NoAdvice && offer.accepts < s.accepted {
			s.dry = time.Time{} // it was dry only for busier workers
		}
		if c.worthAsking(s, now) {
			if !c.awaitsSettlements(s) { // else later queues wait too: busy workers always have settlements under way
				c.ask(s, offer, now)
			}
			return
		}
		if s == c.asking || s.silent && now.Sub(s.since) < leaderless {
			break // it may have something, and comes first
		}
	}
}

// worthAsking reports whether a queue may have something for the capsule now.
func (c *Capsule) worthAsking(s *source, now time.Time) bool {
	switch {
	case !s.defined || now.Before(s.dry) && !c.mayPark(s):
		return false
	case s.standby && now.Before(s.look):
		return false
	case s.def.SingleActiveConsumer:
		return s.tenure != nil && !s.handOver && s.out.Jobs() == 0 && s.tenure.Trusted(now)
	}
	return true
}

// awaitsSettlements reports whether a queue cannot be asked yet: what is being settled may make room for a message that comes first.
func (c *Capsule) awaitsSettlements(s *source) bool {
	return !s.loose && !s.def.SingleActiveConsumer && !c.settledAll()
}

// overlaps reports whether a queue may be asked again before it has answered. A take costs several round trips, and handlers that became
// free meanwhile should not wait for two of them. It needs a plain backlog: the last answer was full, and no rule depends on what the open
// take brings.
func (c *Capsule) overlaps(s *source, credit int) bool {
	return s == c.asking && credit >= overlapCredit && s.loose && !s.empty && !s.standby && !s.def.SingleActiveConsumer && s.advice == queue.NoAdvice
}

// ask asks a queue's leader for the credit that no other take covers, unless it must wait for that one.
func (c *Capsule) ask(s *source, o offer, now time.Time) {
	o.credit -= c.promised
	switch {
	case c.asking == nil:
		c.asking, c.asked = s, now
	case c.overlaps(s, o.credit):
		o.accepts = queue.AcceptsShared // the open take may fill any worker
	default:
		return
	}
	if s.def.SingleActiveConsumer {
		o.credit = 1
	}
	if c.takesTurns() {
		o.credit = c.useTurn(s, o.credit)
	}
	c.promised += o.credit
	s.accepted = o.accepts
	calls, tenure := s.calls, s.tenure
	sure := slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.once && len(p.got) == 0 })
	take := leader.Take{Max: o.credit, Accepts: o.accepts, Fence: tenure.Fence(), Sure: sure, Park: c.mayPark(s)}
	take.TopUp = slices.ContainsFunc(c.pulls, func(p *pull) bool { return len(p.got) > 0 })
	if take.Park {
		c.parked = o.credit
	}
	s.seat.Take(take, func(r leader.TakeResult) {
		messages := make([]*broker.Message, len(r.Taken))
		for i := range r.Taken {
			messages[i] = c.o.Message(s.name, &r, i, tenure)
			messages[i].Job = &r.Jobs[i]
		}
		c.with(func(now time.Time) {
			c.answeredBy(s, &r, s.calls != calls, now)
			c.promised, c.asked = c.promised-o.credit, now
			if c.promised == 0 {
				c.asking, c.parked = nil, 0
			}
			c.assign(s, messages, now)
		})
	})
}

// answeredBy handles a leader's answer. called is true if the leader has announced new work since the request.
func (c *Capsule) answeredBy(s *source, r *leader.TakeResult, called bool, now time.Time) {
	if r.State != leader.Wait { // else nobody leads the queue yet
		c.takes++
		if len(r.Taken) == 0 {
			c.empty++
		}
		c.o.Taken(s.name, len(r.Taken))
	}
	if r.State == leader.Wait && !s.silent {
		s.since = now
	}
	s.took = now.Sub(c.asked)
	s.empty, s.parks = r.State == leader.Dry, r.Parks
	s.silent, s.loose = r.State == leader.Wait, r.State != leader.Wait && !r.Tight
	if s.standby {
		s.look = now.Add(looks * c.o.PollInterval)
	}
	switch {
	case r.State == leader.Dry && !called:
		others := -s.took // it is not asked again before all of them were
		for _, one := range c.sources {
			others += one.took
		}
		s.dry = now.Add(max(c.o.PollInterval, 2*others))
	case r.State == leader.Wait || r.State == leader.LeaseLost:
		s.dry = now.Add(again)
	default:
		// The leader announces work only to members that it has just told "dry". A parked take is sent during the pause after such an
		// answer, so that pause has to end here, or the capsule would wait for its next poll.
		s.dry = time.Time{}
	}
}
