package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// limitedAfter is how long a pull must wait at a full capsule before it counts as proof of an idle handler. A shorter
// wait is normal: a worker whose size equals the concurrency pulls just before its settlements are confirmed.
const limitedAfter = 500 * time.Millisecond

// reservedPolls is how many poll intervals a capsule's reservation of a worker lasts, unless it is renewed. A worker is
// reserved so that it becomes idle for a job that must run alone.
const reservedPolls = 4

// offer describes which jobs the pending pulls can accept together. It says how many jobs they can take, and whether
// their workers can run jobs that must be isolated because they might cause a crash.
type offer struct {
	credit  int
	accepts queue.Accepts // the most permissive value among the pulls' workers
}

// inFlight returns the number of the capsule's running jobs. The number can decrease at any moment, but only
// Capsule.assign and [Capsule.Reserve] increase it.
func (c *Capsule) inFlight() (n int) {
	for _, s := range c.sources {
		n += s.load.Jobs() + s.adopting
	}
	return n
}

// busySlots is like inFlight, but leaves out the jobs whose acks are on their way to the leader.
func (c *Capsule) busySlots() (n int) {
	for _, s := range c.sources {
		n += s.load.Busy() + s.adopting
	}
	return n
}

// reportedInFlight counts a job until its ack is confirmed, or until the next job has taken its slot.
func (c *Capsule) reportedInFlight() int { return max(c.busySlots(), min(c.inFlight(), c.concurrency)) }

// currentOffer returns how many jobs the pending pulls can accept now, within the capsule's concurrency limit. It
// leaves out workers that are running a job in isolation, and workers that another capsule has reserved. The emptying
// argument is a worker that must become idle, or nil. That worker is left out too while it has jobs.
func (c *Capsule) currentOffer(emptying *inflight.Worker, now time.Time) offer {
	o := offer{accepts: queue.AcceptsShared}
	free := max(c.concurrency-c.busySlots(), 0)
	for _, p := range c.pulls {
		want, has := p.max-len(p.messages), p.worker.Occupancy()
		if p.worker.ClosedTo(c, now) || p.worker == emptying && has.Jobs > 0 {
			continue
		}
		if !p.settled && !p.acksQueued && free-o.credit < want {
			continue // its own settlements are about to free the slots that it needs
		}
		if p.settled {
			p.worker.HasRoom(want, c.concurrency)
		} else if !p.acksQueued && c.runsActiveJob(p.worker) {
			want-- // the pull may carry that job's ack, and the next job needs the slot once the leader has answered
		}
		o.credit += want
		o.accepts = min(o.accepts, has.Accepts)
	}
	o.credit = min(o.credit, free)
	return o
}

// chooseEmptying frees a worker for a job that must run alone because it might cause a crash. While a queue's leader
// has such a job, chooseEmptying reserves one worker, which gets no new jobs. It picks the least busy worker that has a
// pending pull. It keeps that choice until the worker is idle, because with constant switching no worker would become
// idle.
func (c *Capsule) chooseEmptying(now time.Time) {
	var chosen *inflight.Worker
	switch {
	case !slices.ContainsFunc(c.sources, func(s *source) bool { return s.advice == queue.Drain }):
	case c.emptying.Occupancy().Jobs > 0:
		chosen = c.emptying
	default:
		for _, p := range c.pulls {
			if p.worker != nil && (chosen == nil || p.worker.Occupancy().Jobs < chosen.Occupancy().Jobs) {
				chosen = p.worker
			}
		}
	}
	if chosen != c.emptying {
		c.emptying.Reserve(c, now, time.Time{})
	}
	c.emptying = chosen
	chosen.Reserve(c, now, now.Add(reservedPolls*c.o.PollInterval)) // its process may pull from other capsules too
}

// isolating reports whether the capsule is withholding jobs from a worker for crash isolation. Either the worker is
// running a job that must run alone, or it must become idle before it can start such a job.
func (c *Capsule) isolating(now time.Time) bool {
	return c.emptying != nil || slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.worker.ClosedTo(c, now) })
}

// Advise stores the latest advice from the named queue's leader. The advice says whether waiting jobs must be isolated
// from other jobs, because they might crash a worker.
func (c *Capsule) Advise(name string, a queue.Advice) {
	c.updateSource(name, func(s *source, _ time.Time) { s.advice = a })
}

// assign distributes the jobs fetched from s among the open pulls. It finishes a pull that becomes full or gets a job
// that must run alone. A job that no pull can accept any more is returned to its queue. The jobs of an exempt take go
// only to workers without declared slots.
func (c *Capsule) assign(s *source, messages []*broker.Message, exempt bool, now time.Time) {
	var unused []*broker.Message
	slowed, probe := c.isSlowed(s), c.pickProbe(s, messages, now)
	for _, m := range messages {
		var p *pull
		// While the job was on its way, an adoption may have taken the slot, or the active worker's pull may have ended.
		hasSlot := (c.adoptedJobs() == 0 || c.busySlots() < c.concurrency) && !c.awaitsActiveWorker(s, now)
		if (!slowed || m == probe) && !s.trial.hasJob() && hasSlot {
			p = c.claimSlot(s, m.Job, exempt)
		}
		if p == nil {
			unused = append(unused, m)
			continue
		}
		if m.Tenure != nil {
			s.active.noteStart(p, m)
		}
		p.messages = append(p.messages, m)
		c.delivered++
		m.Assigned, c.lastDelivery = now, now
		c.streak.noteStart(now)
		s.trial.noteStart(now)
		if len(p.messages) == p.max || m.Job.Isolation() == journal.Alone {
			c.finishPull(p)
		}
	}
	c.returnJobs(s, unused, now)
	for _, other := range c.sources {
		if len(messages) > 0 && other != s && other.passedOverSince.IsZero() {
			other.passedOverSince = now
		}
	}
}

// The ranks of pulls, in the order in which they get jobs.
const (
	rankActive  = iota // its worker keeps a queue with a single active consumer
	rankSettled        // its slots are already free
	rankSettling
	rankLast // its worker did not finish such a queue's last job, or needs its slot for another such queue
	rankEmptying
	ranks
)

// claimSlot assigns job j to the first pull whose worker can accept it, and returns that pull. It tries the pulls in
// the order of Capsule.rank, and pulls of equal rank in the order of their arrival. It returns nil if no pull can
// accept the job, or if the capsule is draining or stopped.
func (c *Capsule) claimSlot(s *source, j *inflight.Job, exempt bool) *pull {
	if c.stopped || c.draining {
		return nil
	}
	first := rankSettled
	if s.tenure != nil { // other queues need not search all pulls for this rank
		first = rankActive
	}
	for rank := first; rank < ranks; rank++ {
		for _, p := range c.pulls {
			if (!exempt || p.declaration == nil) && c.rank(s, p) == rank && j.Assign(&s.load, p.worker) {
				return claimInSequence(p)
			}
		}
	}
	return nil
}

func (c *Capsule) rank(s *source, p *pull) int {
	wasActive := s.tenure != nil && s.active.tenure != nil && p.worker == s.active.worker
	switch {
	case p.worker != nil && p.worker == c.emptying:
		return rankEmptying
	case wasActive && s.active.keeps:
		return rankActive
	case wasActive || c.isActiveElsewhere(p.worker, s):
		return rankLast
	case p.settled || p.acksQueued:
		return rankSettled
	}
	return rankSettling
}

// updateFullSince records when all slots became occupied, and clears that time when a slot is free.
func (c *Capsule) updateFullSince(now time.Time) {
	if c.inFlight() < c.concurrency {
		c.fullSince = time.Time{}
	} else if c.fullSince.IsZero() {
		c.fullSince = now
	}
}

// updateLastLimited detects that the capsule's concurrency limit is keeping workers idle, and stores the current time
// in c.lastLimited if so. That is the case if all slots were occupied after the last update, while the pending pulls
// show that workers have idle handlers.
func (c *Capsule) updateLastLimited(now time.Time) {
	if c.fullSince.IsZero() {
		return
	}
	wanted := 0
	for _, p := range c.pulls {
		if p.declaration != nil && p.slots > p.declaration.slots { // its worker has stopped prefetching since
			continue
		}
		wanted += p.max
		if wanted > c.concurrency || p.settled && min(now.Sub(p.arrived), now.Sub(c.fullSince)) >= limitedAfter {
			c.lastLimited = now
			return
		}
	}
}

// Limited reports whether the capsule's concurrency limit has kept workers' handlers idle in the last few seconds.
func (c *Capsule) Limited() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limitedLocked(time.Now())
}

func (c *Capsule) limitedLocked(now time.Time) bool {
	c.updateLastLimited(now)
	return now.Sub(c.lastLimited) <= demandTimeout
}
