package capsule

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// pull is the state of one open call of Pull.
type pull struct {
	max            int
	slots          int               // see Request.Slots
	worker         *inflight.Worker  // nil without a session
	session        context.Context   // nil without a session
	declaration    *declaration      // nil unless its session has declared its slots
	number         uint64            // see Request.Number; 0 if it has none
	response       context.Context   // see Request.Response
	follows        []context.Context // the responses that must be written before its own
	messages       []*broker.Message
	arrived        time.Time
	firstMessageAt time.Time // when it got its first job
	deadline       time.Time
	noWait         bool // the request's Wait is zero
	timedOut       bool // noWait, and the deadline passed before all queues had replied
	mayAwaitLease  bool // noWait, and the capsule was not asking for a lease when it arrived
	settled        bool // the settlements sent with it are done, or have timed out
	acksQueued     bool // see Request.Acks
	abandoned      bool // the worker has hung up
	ended          bool
	answer         chan<- []*broker.Message
}

// Pull fetches up to r.Max jobs for a worker. It returns as soon as it has at least one job and no further job is about
// to arrive. The caller must deliver these jobs or return them to their queues.
//
// Pull returns no jobs and no error if r.Wait elapses or the capsule is draining. It returns an error in these cases:
//
//   - ctx ends before Pull has a job.
//   - The capsule had already stopped.
//   - The request has no wait time, and a queue's leader does not reply in time. This is not an error if r.After is
//     set.
func (c *Capsule) Pull(ctx context.Context, r Request) ([]*broker.Message, error) {
	answer := make(chan []*broker.Message, 1)
	p := &pull{max: max(r.Max, 1), slots: r.Slots, worker: r.Worker, session: r.Session, noWait: r.Wait <= 0, settled: r.After == nil, acksQueued: r.Acks != nil, answer: answer}
	stopped := false
	c.update(func(now time.Time) {
		if stopped = c.stopped; stopped {
			return
		}
		p.arrived, p.deadline, p.mayAwaitLease = now, now.Add(r.Wait), p.noWait && (!c.hasDemand(now) || c.hasYieldedLease())
		if p.noWait {
			p.deadline = now.Add(noWaitTimeout)
			for _, s := range c.sources {
				s.skipUntil = time.Time{} // poll even the queues that were just empty
			}
		}
		if p.acksQueued {
			c.pollConstrained()
		}
		c.lastActive = now
		c.pulls = append(c.pulls, p)
		if p.declaration = c.declare(&r); p.declaration != nil {
			p.number, p.response = r.Number, r.Response
		}
		c.enterSequence(p)
	})
	if r.Acks != nil {
		r.Acks.Flush()
	}
	if stopped {
		return nil, ErrStopped
	}
	after := r.After
	for {
		select {
		case got := <-answer:
			if p.timedOut && len(got) == 0 && r.After == nil { // an error would hide the results of the settlements
				return nil, errNoAnswer
			}
			p.awaitEarlierResponses(ctx)
			return got, nil
		case <-after:
			after = nil
			c.update(func(time.Time) {
				p.settled = true
				c.pollConstrained()
			})
		case <-ctx.Done():
			c.update(func(time.Time) {
				p.abandoned = true
				c.finishPull(p)
			})
			if got := <-answer; len(got) > 0 {
				return got, nil
			}
			return nil, ctx.Err()
		}
	}
}

// pollConstrained lets the capsule poll the queues in which a settlement may have made a job available.
func (c *Capsule) pollConstrained() {
	for _, s := range c.sources {
		if !s.unconstrained {
			s.skipUntil = time.Time{}
		}
	}
}

// finishPull removes p from the open pulls, and sends its jobs to the waiting call of Pull. It does nothing if p has
// already finished.
func (c *Capsule) finishPull(p *pull) {
	if p.ended {
		return
	}
	p.ended = true
	now := time.Now()
	c.capacity.notePullEnded(p, now)
	for _, s := range c.sources {
		s.active.notePullEnded(p, now)
	}
	for i, q := range c.pulls {
		if q == p {
			c.pulls = append(c.pulls[:i], c.pulls[i+1:]...)
			break
		}
	}
	p.answer <- p.messages
}

// servePulls makes progress on the pending calls of Pull. It first finishes the calls that have timed out, or that have
// some jobs and have waited long enough for more. It then requests jobs for the remaining calls from the next eligible
// queue. If no request is in flight after that, it also finishes the calls that have no reason to wait longer.
func (c *Capsule) servePulls(now time.Time) {
	slow := c.draining || c.activeSource != nil && now.Sub(c.takeSentAt) >= linger
	for i := 0; i < len(c.pulls); i++ {
		p := c.pulls[i]
		p.settled = p.settled || now.Sub(p.arrived) >= settleTimeout
		if len(p.messages) > 0 && p.firstMessageAt.IsZero() {
			p.firstMessageAt = now
		}
		lingered := slow || c.activeSource == nil && now.Sub(p.firstMessageAt) >= linger
		if !now.Before(p.deadline) || lingered && len(p.messages) > 0 || c.draining && now.Sub(p.arrived) >= time.Second {
			p.timedOut = p.noWait && !c.draining
			c.finishPull(p) // this removes p from c.pulls
			i--
		}
	}
	c.finishOverlappingPulls(now)
	if c.draining || len(c.pulls) == 0 {
		return
	}
	if c.isRoundRobin() {
		c.takeRoundRobin(now)
	} else {
		c.takeInOrder(now)
	}
	if c.activeSource != nil {
		return
	}
	for i := 0; i < len(c.pulls); i++ {
		if p := c.pulls[i]; len(p.messages) > 0 || p.noWait && c.allSettled() && !c.hasUncertainQueue(now) && !c.awaitsLease(p, now) {
			c.finishPull(p) // no further job is about to arrive
			i--
		}
	}
}

// allSettled reports whether every pending pull is done with the results of earlier jobs (settlements) that it carried.
// A pull is done when those results have been applied, or have timed out.
func (c *Capsule) allSettled() bool {
	for _, p := range c.pulls {
		if !p.settled {
			return false
		}
	}
	return true
}

// hasUncertainQueue reports whether any queue might have jobs that the capsule cannot fetch yet. Either the queue had no
// leader when it was last polled, or jobs are on their way back to it, or one of its jobs is being adopted.
func (c *Capsule) hasUncertainQueue(now time.Time) bool {
	for _, s := range c.sources {
		if s.leaderless || s.returns.pending(now) || s.adopting > 0 {
			return true
		}
	}
	return false
}

// awaitsLease reports whether the pull p should stay open briefly, although it asked not to wait. It should if the
// capsule might be about to acquire a consumer lease, which is the exclusive right to consume a queue. The capsule asks
// for that lease only while an app is present. Without this grace period, an app that polls occasionally would always
// leave before the lease is acquired.
func (c *Capsule) awaitsLease(p *pull, now time.Time) bool {
	if !p.mayAwaitLease || now.Sub(p.arrived) >= leaseClaimTimeout {
		return false
	}
	for _, s := range c.sources {
		if s.defined && s.def.SingleActiveConsumer && s.tenure == nil {
			return true
		}
	}
	return false
}
