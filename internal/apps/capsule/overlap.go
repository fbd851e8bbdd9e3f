package capsule

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// A take lasts until its journal record is stored. A handler that becomes free meanwhile would wait for that take, and then
// for its own. So while a queue has a backlog, a capsule sends further takes at once, and a worker further pulls.
//
// The responses to a worker's pulls can arrive in any order. So the worker numbers them, and starts their jobs in the
// order of those numbers. The capsule makes that the right order: a pull gets jobs only after all pulls with lower numbers
// have ended.

const (
	// A further take must ask for minOverlapCredit jobs, or for more than one part in overlapShares of the jobs that the takes
	// in flight ask for. Smaller demand waits for the next take, so that the takes stay few.
	minOverlapCredit = 64
	overlapShares    = 8
)

// hasPlainBacklog reports whether the last take from s has left jobs waiting, and no rule of the capsule depends on the
// result of a take in flight. Limits, locks and kept slots are no such rules, because the leader applies them to each take
// in turn.
func (c *Capsule) hasPlainBacklog(s *source) bool {
	return s.fullTakes > 0 && !s.def.SingleActiveConsumer && s.advice == queue.NoAdvice && !c.standsBy(s)
}

// allowsSmallTakes reports whether single free slots may be refilled from s while takes are in flight. They may not while one
// of several queues holds jobs back to keep slots free. Its leader counts the other queues' jobs, and would miss those takes.
func (c *Capsule) allowsSmallTakes(s *source) bool {
	isLater := false
	for _, other := range c.sources {
		// A later queue is not polled during the backlog, so its state is old unless it has running jobs.
		if other.keepsSlots && len(c.sources) > 1 && (!isLater || other.load.Jobs() > 0) {
			return false
		}
		isLater = isLater || other == s
	}
	return c.hasPlainBacklog(s)
}

// mayOverlap reports whether the capsule can send queue s a further take for that many jobs, while others are in flight.
//
// A pull that has some jobs is answered only when no take is in flight. Small takes must not keep following each other then.
func (c *Capsule) mayOverlap(s *source, credit int) bool {
	switch {
	case s != c.activeSource:
		return false
	case credit >= minOverlapCredit:
		return s.unconstrained && c.hasPlainBacklog(s) || c.allowsSmallTakes(s)
	}
	return credit > c.pendingCredit/overlapShares && c.allowsSmallTakes(s) && !slices.ContainsFunc(c.pulls, (*pull).hasJobs)
}

func (p *pull) hasJobs() bool { return len(p.messages) > 0 }

// InvitesOverlap reports whether a worker should send further numbered pulls while one is open.
func (c *Capsule) InvitesOverlap() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.invitesOverlap(time.Now())
}

func (c *Capsule) invitesOverlap(now time.Time) bool {
	needsOnePull := func(s *source) bool { return s.def.SingleActiveConsumer || s.advice != queue.NoAdvice }
	return slices.ContainsFunc(c.sources, c.allowsSmallTakes) && !slices.ContainsFunc(c.sources, needsOnePull) && !c.isolating(now) && !c.draining
}

// pullSequence holds the numbered pulls of one session.
type pullSequence struct {
	// pulls are those whose responses may not be written yet, in the order of their arrival.
	pulls  []*pull
	served uint64 // the highest number of a pull that has got a job
}

// enterSequence adds the new pull p to the numbered pulls of its session. It ends p at once if a later pull has overtaken
// it, and already got jobs.
func (c *Capsule) enterSequence(p *pull) {
	if p.number == 0 {
		return
	}
	q := &p.declaration.sequence
	q.pulls = append(slices.DeleteFunc(q.pulls, func(other *pull) bool { return other.ended && other.response.Err() != nil }), p)
	if p.number < q.served {
		c.finishPull(p)
	}
}

// claimInSequence returns the pull that gets a job which was assigned to the worker of p. If p is numbered, that is the
// session's open pull with the lowest number.
func claimInSequence(p *pull) *pull {
	if p.number == 0 {
		return p
	}
	q := &p.declaration.sequence
	for _, other := range q.pulls {
		if !other.ended && other.number < p.number {
			p = other
		}
	}
	if p.hasJobs() {
		return p
	}
	q.served = p.number
	for _, other := range q.pulls {
		if other.number < p.number {
			p.follows = append(p.follows, other.response)
		}
	}
	return p
}

// awaitEarlierResponses waits until the responses to the session's earlier pulls are written. Such a response waits for the
// settlements that its pull has carried. The worker could not start the jobs of p meanwhile, so their leases must not begin.
func (p *pull) awaitEarlierResponses(ctx context.Context) {
	for _, response := range p.follows {
		select {
		case <-response.Done():
		case <-ctx.Done():
		}
	}
}

// finishOverlappingPulls ends the numbered pulls of each session that has several open, once the backlog is gone. The worker
// then waits with one pull. It does nothing while a take is in flight, whose jobs would have to return to their queue.
func (c *Capsule) finishOverlappingPulls(now time.Time) {
	if c.activeSource != nil || c.invitesOverlap(now) {
		return
	}
	var surplus []*pull
	for _, p := range c.pulls {
		isAnother := func(other *pull) bool { return other != p && !other.ended }
		if p.number > 0 && slices.ContainsFunc(p.declaration.sequence.pulls, isAnother) {
			surplus = append(surplus, p)
		}
	}
	for _, p := range surplus {
		c.finishPull(p)
	}
}
