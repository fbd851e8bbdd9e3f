package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// takeInOrder serves the capsule's queues in strict order. It requests jobs from the first queue in the list that might
// have any.
func (c *Capsule) takeInOrder(now time.Time) {
	c.chooseEmptying(now)
	offer, free := c.currentOffer(nil, now), c.concurrency-c.busySlots()
	for _, s := range c.sources {
		if s.advice == queue.Drain {
			offer = c.currentOffer(c.emptying, now) // earlier queues take priority even over a job that must run alone
		}
		offer.credit = min(offer.credit, free)
		if offer.credit <= c.pendingCredit {
			break
		}
		s.passedOverSince = time.Time{}
		if s.advice != queue.NoAdvice && offer.accepts < s.accepted {
			s.skipUntil = time.Time{} // the queue was empty only for busier workers
		}
		if c.shouldPoll(s, now) {
			if c.awaitsActiveWorker(s, now) {
				free-- // later queues must leave that worker a slot of the capsule
				continue
			}
			// If s must wait for settlements, later queues wait too. Busy workers always have settlements in flight, so
			// skipping s would starve it.
			if !c.awaitsSettlements(s, now) {
				c.sendTake(s, offer, now)
			}
			return
		}
		if s == c.activeSource || s.leaderless && now.Sub(s.leaderlessSince) < leaderlessTimeout {
			break // s may have jobs, and has priority over later queues
		}
	}
}

// shouldPoll reports whether the capsule should request jobs from queue s now. It returns false in these cases:
//
//   - The capsule has not received the queue's settings yet.
//   - The capsule defers to a consumer with a higher priority, and its next poll is not due.
//   - The capsule is failing, and its next probe is not due.
//   - The capsule stands in for a failing one, and is running the job of its trial.
//   - The time s.skipUntil has not come, the request is not allowed to wait at the leader, and no slot has come free
//     for a held job. Neither does a worker without declared slots need its own request.
//   - The queue has a single active consumer, and the capsule lacks a valid lease, is handing the lease over, has used up
//     its fences, or is running one of the queue's jobs.
func (c *Capsule) shouldPoll(s *source, now time.Time) bool {
	switch {
	case !s.defined || now.Before(s.skipUntil) && !c.mayPark(s) && !c.hasSlotForHeld(s) && !c.needsExemptTake(s):
		return false
	case s.standby && now.Before(s.nextStandbyPoll), c.isSlowed(s) && now.Before(s.slow.nextProbe), s.trial.hasJob():
		return false
	case s.def.SingleActiveConsumer:
		return s.tenure != nil && !s.handOver && s.load.Jobs() == 0 && s.tenure.Trusted(now) && !s.active.hasUsedUp(s.tenure)
	}
	return true
}

// hasSlotForHeld reports whether s was held back for the kept slots at its last take, and another queue has freed a slot
// since. Only that other queue's leader hears of it. So unless s is polled now, each queue would keep the slots that it has.
func (c *Capsule) hasSlotForHeld(s *source) bool {
	return s.empty && !s.unconstrained && s.lasting > 0 && c.lastingBeside(s) < s.lastingBeside
}

// lastingBeside counts the running jobs of the other queues whose tenants must leave the kept slots.
func (c *Capsule) lastingBeside(own *source) (n int) {
	for _, s := range c.sources {
		if s != own && s.lasting > 0 {
			n += s.load.Unsettled()
		}
	}
	return n
}

// awaitsSettlements reports whether the capsule must delay polling queue s until the job results (settlements) that
// came with the pending pulls have been applied. Those results might unblock a job that should be delivered first.
// For the same reason, the capsule waits for the jobs that it has returned to s. It also waits for adoptions, because a
// take under a new consumer lease would end those jobs.
//
// Queued acks reach the leader before a take does, so only crash isolation waits for them, to see which workers are idle.
func (c *Capsule) awaitsSettlements(s *source, now time.Time) bool {
	mustFinishFirst := func(p *pull) bool { return !p.settled && (!p.acksQueued || s.advice != queue.NoAdvice) }
	dependsOnSettlements := !s.unconstrained && !s.def.SingleActiveConsumer
	return s.returns.pending(now) || s.adopting > 0 || dependsOnSettlements && slices.ContainsFunc(c.pulls, mustFinishFirst)
}

// sendTake sends a request for jobs (a take) to the leader of queue s. It asks for the number of jobs in the offer o,
// minus those that are already requested. If a request is in flight, it sends another only if mayOverlap allows it.
// When the reply arrives, its jobs are assigned to the pending pulls.
func (c *Capsule) sendTake(s *source, o offer, now time.Time) {
	o.credit -= c.pendingCredit
	switch {
	case c.activeSource == nil:
		c.activeSource, c.takeSentAt = s, now
	case c.mayOverlap(s, o.credit):
		o.accepts = queue.AcceptsShared // the pending take may give any worker a job
	default:
		return
	}
	if s.def.SingleActiveConsumer || c.takesOneJob(s) {
		o.credit = 1
	}
	exempt := c.exemptCredit(s, o.credit)
	if s.exempt = exempt > 0; s.exempt {
		o.credit = exempt
	}
	if c.isRoundRobin() {
		o.credit = c.useQuota(s, o.credit)
	}
	looksAhead := c.isSlowed(s) && s.slow.lookAhead > 0
	if looksAhead {
		o.credit += s.slow.lookAhead
	}
	exempt = min(exempt, o.credit)
	c.pendingCredit, c.pendingExempt = c.pendingCredit+o.credit, c.pendingExempt+exempt
	s.accepted = o.accepts
	wakeups, tenure, returned := s.wakeups, s.tenure, s.returns.sent
	sure := slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.noWait && len(p.messages) == 0 })
	take := leader.Take{Max: o.credit, Accepts: o.accepts, Fence: tenure.Fence(), Sure: sure, Park: c.mayPark(s) && !looksAhead}
	take.TopUp = slices.ContainsFunc(c.pulls, func(p *pull) bool { return len(p.messages) > 0 })
	take.Standby = c.standsBy(s) || s.exempt
	take.Park = take.Park && !c.mustNotPark(s)
	if take.Park {
		c.parkedCredit = o.credit
	}
	s.seat.Take(take, func(r leader.TakeResult) {
		messages := c.toMessages(s, &r, tenure)
		c.update(func(now time.Time) {
			c.recordTakeResult(s, &r, s.wakeups != wakeups, now)
			c.pendingCredit, c.pendingExempt, c.takeSentAt = c.pendingCredit-o.credit, c.pendingExempt-exempt, now
			if c.pendingCredit == 0 {
				c.activeSource, c.parkedCredit = nil, 0
			}
			if s.returns.sent == returned {
				c.assign(s, messages, exempt > 0, now)
				if r.State == leader.Dry && s.wakeups != wakeups {
					c.finishStartedPulls()
				}
			} else { // these jobs would overtake those that were returned while this take was in flight
				c.returnJobs(s, messages, now)
			}
		})
	})
}

// finishStartedPulls answers the pulls that have a job. It is called if a take has emptied its queue, but new jobs have
// arrived since. Fetching those would take another journal write, during which yet more could arrive.
func (c *Capsule) finishStartedPulls() {
	for _, p := range slices.Clone(c.pulls) {
		if len(p.messages) > 0 {
			c.finishPull(p)
		}
	}
}

// recordTakeResult processes a leader's reply to a request for jobs. It updates the counters and the state of queue s,
// and decides when to poll the queue again. The woken argument is true if new jobs were announced after the request was
// sent.
func (c *Capsule) recordTakeResult(s *source, r *leader.TakeResult, woken bool, now time.Time) {
	if r.State != leader.Wait { // Wait means that the queue has no leader yet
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
	s.empty, s.canPark, s.doubtful = r.State == leader.Dry, r.Parks, r.Doubtful
	// This is kept as a count. The other jobs end first, so a percentage would soon be too low.
	s.lasting = ((s.load.Unsettled()+len(r.Taken))*r.Lasting + 50) / 100
	s.lastingBeside = c.lastingBeside(s)
	if s.fullTakes++; r.State != "" {
		s.fullTakes = 0
	}
	s.leaderless, s.unconstrained = r.State == leader.Wait, r.State != leader.Wait && !r.Tight
	s.keepsSlots = r.Tight && s.def.KeepsSpareSlots()
	c.noteBacklog(s, s.keepsSlots || r.Lasting > 0, now)
	if s.standby {
		s.nextStandbyPoll = now.Add(standbyPollFactor * c.o.PollInterval)
	}
	switch {
	case r.State == leader.Dry && !woken:
		others := -s.latency // leave time to poll all other queues before this one again
		for _, one := range c.sources {
			others += one.latency
		}
		s.skipUntil = now.Add(max(c.o.PollInterval, 2*others))
	case r.State == leader.Wait || r.State == leader.LeaseLost:
		s.skipUntil = now.Add(leaderRetryDelay)
	default:
		// The leader announces new work only to agents whose last reply was Dry. A parked take is sent during the pause
		// after such a reply. That pause must end here, or the capsule would wait for its next poll.
		s.skipUntil = time.Time{}
	}
}
