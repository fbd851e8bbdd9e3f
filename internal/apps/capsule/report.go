package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/spare"
)

// A session's free slots count while it has an open pull, because a worker that is stopping or blocked keeps its session
// too. After a pull that found no job, they count for askingFor, in case the worker polls.
const askingFor = time.Second

// backlogTakes is how many takes in a row must leave jobs waiting to show that a queue has a backlog. One does not,
// because it may have taken the last job.
const backlogTakes = 2

// Slots returns how many jobs of the named queue the capsule's workers can run at once, including those that they are
// running. In doubt it counts too many, because with too few the leader would leave workers idle.
func (c *Capsule) Slots(queue string) spare.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	i := slices.IndexFunc(c.sources, func(s *source) bool { return s.name == queue })
	if i < 0 || c.draining || c.stopped {
		return spare.Report{}
	}
	own := c.sources[i]
	if c.standsBy(own) {
		return spare.Report{Slots: own.load.Unsettled(), Standby: len(c.pulls) > 0}
	}
	slots, undeclared, known := c.workerSlots(now)
	var others spare.OtherQueues
	for _, s := range c.sources {
		if s == own {
			continue
		}
		running := s.load.Unsettled()
		others.Running += running
		// A queue with a backlog takes every slot that is left free. If its slots did not count, the named queue would
		// leave it one slot after another. A single active consumer never takes a second slot.
		if s.fullTakes >= backlogTakes && !s.def.SingleActiveConsumer {
			others.Counted += running
			others.Doubtful += (running*s.doubtful + 50) / 100
			others.Lasting += min(s.lasting, running)
		}
	}
	r := spare.Report{Slots: max(slots-others.Running+others.Counted, 0), Others: others}
	if !known {
		r.Unknown, r.Exempt, r.Undeclared, r.Standby = true, true, min(undeclared, r.Slots), c.undeclaredCredit() > 0
	}
	return r
}

// ProvenSlots returns how many jobs of the named queue the capsule runs, plus those that its open pulls ask for.
func (c *Capsule) ProvenSlots(queue string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sources {
		if s.name == queue && !c.draining && !c.standsBy(s) {
			return s.load.Unsettled() + c.currentOffer(nil, time.Now()).credit
		}
	}
	return 0
}

// standsBy reports whether the capsule leaves the queue's jobs to others, and takes only an occasional one.
func (c *Capsule) standsBy(s *source) bool { return s.standby || c.takesOneJob(s) }

// workerSlots returns how many jobs of all queues the workers can run at once. known is false while a worker has not
// declared its slots. Each job that such a worker runs then counts as a slot, and undeclared is their number.
func (c *Capsule) workerSlots(now time.Time) (slots, undeclared int, known bool) {
	k, unsettled, running, overdue := &c.capacity, c.unsettled(), 0, 0
	for session, d := range k.sessions { // order does not matter: these are sums
		if session.Err() != nil { // its jobs may be reported as lost before it is removed
			continue
		}
		jobs := min(d.worker.Unsettled(), d.slots, unsettled) // the worker's count includes its process's other sessions
		if running += jobs; d.pulls > 0 || now.Sub(d.askedAt) < askingFor {
			slots += d.slots
			overdue += d.overdue()
		} else {
			slots += jobs
		}
	}
	if overdue > 0 {
		// A worker need not report the end of such a handler. So the slots that it uses or asks for count in any case.
		proven := unsettled
		for _, p := range c.pulls {
			proven += p.max - len(p.messages)
		}
		slots = max(slots-overdue, min(proven, slots))
	}
	if now.Sub(k.undeclaredAt) > demandTimeout && unsettled <= running {
		k.undeclaredAt = time.Time{}
	}
	known = k.undeclaredAt.IsZero() && !slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.declaration == nil })
	if !known {
		undeclared = max(unsettled-running, 0)
	}
	return min(slots+undeclared, c.concurrency), undeclared, known
}

func (c *Capsule) unsettled() (n int) {
	for _, s := range c.sources {
		n += s.load.Unsettled()
	}
	return n
}
