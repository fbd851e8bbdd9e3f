package capsule

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/leader/inflight"
	"github.com/fairlead/fairlead/internal/nats/counters"
)

const (
	// demandTimeout is how long an app still counts as present after its last pull or job.
	demandTimeout = 5 * time.Second
	// yieldAfter is how long an app may be busy with other queues before the capsule gives up the consumer lease of a
	// queue that it is not serving.
	yieldAfter = time.Second
	// leaseClaimTimeout is how long a pull that does not wait stays open while a consumer lease is being acquired.
	leaseClaimTimeout = 500 * time.Millisecond
	// leaderRetryDelay is the delay before the capsule polls a queue without a leader again.
	leaderRetryDelay = 20 * time.Millisecond
	// noWaitTimeout is the longest that a pull without a wait may take. It allows time for a queue's first leader to
	// create its streams.
	noWaitTimeout = 5 * time.Second
	// leaderlessTimeout is how long a queue without a leader blocks the later queues in strict order. By then, another
	// agent should have taken over.
	leaderlessTimeout = 1500 * time.Millisecond
	// settleTimeout is how long the settlements that were sent with a pull may delay requests for jobs. A settlement is
	// retried until its queue's leader answers. Without this limit, one queue without a leader could hold up the
	// capsule's other queues indefinitely. It also applies to the jobs that the capsule returns.
	settleTimeout = 5 * time.Second
	// linger is how long a pull that already has jobs keeps fetching more. It is also how long such a pull waits for
	// one reply from a leader.
	linger = 50 * time.Millisecond
	// standbyPollFactor is the number of poll intervals between two polls of a queue that a higher-priority consumer
	// serves.
	standbyPollFactor = 3
)

// Seat is the interface through which a capsule asks one queue's leader for jobs. The Take method sends a request. The
// Unpark method withdraws a request that is waiting at the leader for a job to arrive.
type Seat interface {
	Take(t leader.Take, done func(leader.TakeResult))
	Unpark()
}

// Options configure a Capsule. The callbacks must not block, and must not call the Capsule.
type Options struct {
	Name         string
	Queues       []string // in strict order, unless SetTurns is on; each is served once Define is called for it
	Concurrency  int      // the most jobs in flight; at least 1
	PollInterval time.Duration
	Seats        map[string]Seat
	// Boot is the agent's incarnation id, which is part of each delivery's token.
	Boot string
	// Counters counts the headers and subjects that cannot be honoured, and Warn logs them with a rate limit. Both are
	// required unless Message is set.
	Counters *counters.Counters
	Warn     func(text string, args ...any)
	// Message, unless it is nil, replaces the capsule's own conversion of the i-th job of a leader's reply into a
	// message for apps. t is the queue's consumer lease, or nil.
	Message func(queue string, r *leader.TakeResult, i int, t *broker.Tenure) *broker.Message
	// Unused returns a job to its queue if it was fetched but never delivered.
	Unused func(*broker.Message)
	// Return, unless it is nil, replaces Unused. It calls done when the leader has answered, which lets the capsule keep
	// later jobs from overtaking the returned one.
	Return func(m *broker.Message, done func())
	Logger hclog.Logger
	// The next four callbacks report changes of state:
	//
	//   - Demand reports whether an app is present, with an open pull or running jobs.
	//   - Failing reports whether the app keeps crashing with the jobs that it gets.
	//   - Want reports whether the capsule wants a queue's consumer lease.
	//   - Idle reports, after SetHandOver, that none of the queue's jobs is in flight.
	Demand  func(bool)
	Failing func(bool)
	Want    func(queue string, want bool)
	Idle    func(queue string)
	Taken   func(queue string, n int) // reports how many jobs a request to the leader returned
	// FailsJobs reports whether the last attempts have all failed; see [Capsule.SetFailingAfter]. It may be nil.
	FailsJobs func(bool)
	// Offer asks for a queue's consumer lease to be handed to another capsule, because the last attempts have failed. The
	// capsule has started that hand-over, and SetHandOver cancels it. Offers reports the queues for which that happened
	// within the last 30 seconds, without a success since. Both are nil, or neither is.
	Offer  func(queue string)
	Offers func(queues []string)
	// Outcomes asks the leader how jobs like the given one have fared. The result is nil if the leader is too old to say.
	// Unlike the other callbacks, it may block. It may be nil.
	Outcomes func(*broker.Message) (*queue.Outcomes, error)
}

// Capsule fetches jobs for workers from a named list of queues. It is safe for concurrent use. Its Pull method blocks
// while it waits for jobs, and stopping the capsule blocks until its pending callbacks have run. The other methods
// return at once.
type Capsule struct {
	o Options
	// callbacks runs Options.Demand, Failing, Want and Idle outside the lock.
	callbacks *loop.Loop

	mu            sync.Mutex
	sources       []*source
	rotation      rotation
	capacity      capacity
	concurrency   int // the current limit, derived from capacity
	pulls         []*pull
	working       bool             // jobs were in flight after the last update
	lastWorking   time.Time        // when jobs were last in flight
	fullSince     time.Time        // when all slots became occupied; zero if one is free
	lastLimited   time.Time        // when the concurrency limit last kept handlers idle
	emptying      *inflight.Worker // gets no jobs until it is idle, so that a job can run alone
	activeSource  *source          // the queue with takes in flight; nil if there is none
	takeSentAt    time.Time        // when the first of those takes was sent, or the last reply came
	pendingCredit int              // jobs requested by the takes in flight
	pendingExempt int              // the part of those in exempt takes; see undeclared.go
	parkedCredit  int              // jobs requested by a take that may wait at the leader, or 0
	delivered     uint64
	lastDelivery  time.Time
	backlogAt     time.Time // when a take last showed a lasting backlog
	keptSlotsAt   time.Time // when one last showed that a leader keeps slots for quiet tenants
	takes         uint64
	emptyTakes    uint64
	draining      bool
	stopped       bool
	timer         *time.Timer
	lastActive    time.Time // when an app last had an open pull or a running job
	lastOpenPull  time.Time // when a pull was last open
	failing       failureTracker
	failingAfter  int // see SetFailingAfter
	streak        streak
	// The values last passed to Options.Demand, Options.Failing and Options.FailsJobs.
	reportedDemand, reportedFailing, reportedFailsJobs bool
	reportedOffers                                     []string
}

// source is the capsule's state for one of its queues.
type source struct {
	name            string
	seat            Seat
	def             config.Queue
	defined         bool
	skipUntil       time.Time     // do not poll before this time; a wake-up clears it
	latency         time.Duration // how long the leader's last reply took
	nextStandbyPoll time.Time     // the earliest next poll while standby is set
	standby         bool
	empty           bool // the last take got fewer jobs than it requested
	fullTakes       int  // how many takes in a row have left jobs waiting
	doubtful        int  // the percentage of the queue's running jobs that may never end, as of the last take
	lasting         int  // how many of its jobs here belong to tenants that leave the kept slots, as of the last take
	lastingBeside   int  // the result of Capsule.lastingBeside at the last take
	unconstrained   bool // the last reply said that no settlement would make more jobs available
	keepsSlots      bool // the last reply did not say so, and the queue has fair_share.spare_slots
	exempt          bool // the last take was for workers without declared slots
	tenure          *broker.Tenure
	active          activeWorker
	wasRunning      bool      // a job of the single active consumer was in flight at the last update
	keepLeaseUntil  time.Time // until when the lease is kept for the pull that follows such a job
	canPark         bool      // the leader would hold a take until a job arrives
	handOver        bool
	offeredUntil    time.Time // until when the lease is left to others; see offerLease
	failedInARow    int       // the queue's failed attempts here since its last ack
	deprioritized   bool      // the app is failing, so the lease is left to healthy consumers
	slow            slowdown
	trial           trial
	returns         returns
	load            inflight.Load
	adopting        int           // see Reserve
	advice          queue.Advice  // the leader's advice about jobs that need isolation
	accepted        queue.Accepts // which isolated jobs the last take accepted
	passedOverSince time.Time     // since when only other queues have been served; zero after this one's turn
	wakeups         int           // counts the announcements of new work
	quota           int           // jobs that may still be requested in this round-robin round
	leaderless      bool          // the last take found no leader
	leaderlessSince time.Time     // when leaderless became true
	// The states last reported through Options.Want and Options.Idle.
	reportedWant, reportedIdle bool
}

// New returns a Capsule. It serves each of its queues only after Define has been called for that queue.
func New(o Options) *Capsule {
	c := &Capsule{o: o, callbacks: loop.New(), concurrency: o.Concurrency, capacity: capacity{configured: o.Concurrency}}
	for _, name := range o.Queues {
		c.sources = append(c.sources, &source{name: name, seat: o.Seats[name]})
	}
	c.timer = time.AfterFunc(time.Hour, func() { c.update(func(time.Time) {}) })
	return c
}

// update changes the capsule's state by running the given function with the lock held. Unless the capsule has stopped,
// update then serves the waiting pulls, resets the timer, and reports changes of state through the callbacks in
// Options.
func (c *Capsule) update(change func(now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if len(c.pulls) > 0 {
		c.lastOpenPull = now
	}
	if len(c.pulls) > 0 || c.working {
		c.lastActive = now
	}
	if c.working {
		c.lastWorking = now
	}
	c.updateLastLimited(now)
	c.advanceFailures(now)
	change(now)
	c.concurrency = c.capacity.concurrency(c.adoptedJobs())
	c.working = c.inFlight() > 0
	c.updateFullSince(now)
	c.updateLastLimited(now)
	if c.stopped {
		return
	}
	c.servePulls(now)
	c.recallStaleParkedTake(now)
	for _, s := range c.sources {
		s.noteJobEnd(now)
	}
	c.resetTimer(now)
	c.notifyOwner(now)
}

// resetTimer sets the capsule's timer to the earliest upcoming deadline, such as a pull's timeout or a queue's next
// poll.
func (c *Capsule) resetTimer(now time.Time) {
	next := now.Add(time.Hour)
	wakeAt := func(t time.Time) {
		if t.After(now) && t.Before(next) {
			next = t
		}
	}
	noneUnsettled := true // pulls are in arrival order, so the first unsettled one times out first
	for _, p := range c.pulls {
		wakeAt(p.deadline)
		if c.draining {
			wakeAt(p.arrived.Add(time.Second))
		}
		if !p.settled && noneUnsettled {
			noneUnsettled = false
			wakeAt(p.arrived.Add(settleTimeout))
		}
		if p.mayAwaitLease {
			wakeAt(p.arrived.Add(leaseClaimTimeout))
		}
	}
	if c.activeSource != nil {
		wakeAt(c.takeSentAt.Add(linger))
	} else if len(c.pulls) > 0 {
		if c.isolating(now) {
			// Poll, because the blocking job may belong to another capsule, and this capsule is not told when it ends.
			wakeAt(now.Add(c.o.PollInterval))
		}
		for _, s := range c.sources {
			wakeAt(s.skipUntil)
			wakeAt(s.slow.nextProbe)
			wakeAt(s.trial.passesAt)
			wakeAt(s.returns.deadline)
			if s.active.keeps {
				wakeAt(s.active.seenAt.Add(activePatience))
			}
			if s.standby {
				wakeAt(s.nextStandbyPoll)
			}
		}
	}
	wakeAt(c.lastActive.Add(demandTimeout + time.Millisecond))
	wakeAt(c.lastOpenPull.Add(yieldAfter + time.Millisecond))
	for _, s := range c.sources {
		wakeAt(s.keepLeaseUntil)
		wakeAt(s.offeredUntil)
		if s.def.SingleActiveConsumer && !s.passedOverSince.IsZero() {
			wakeAt(s.passedOverSince.Add(yieldAfter + time.Millisecond))
			wakeAt(c.lastWorking.Add(yieldAfter + time.Millisecond))
		}
	}
	wakeAt(c.streak.last.Add(streakLife))
	wakeAt(c.streak.healthyAt)
	wakeAt(c.failing.suspensionEnd(now))
	c.timer.Reset(next.Sub(now) + time.Microsecond)
}

// Work is called when a queue's leader announces new jobs. It makes the waiting pulls poll that queue at once.
func (c *Capsule) Work(queue string) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.wakeups++; s.skipUntil = time.Time{} })
}

// Stored is called when this agent has just published a job to the queue. It makes the next pull poll that queue. It
// does not wake pulls that are already waiting, because the queue's leader does that.
func (c *Capsule) Stored(queue string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sources {
		if s.name == queue {
			s.wakeups++ // a reply that is in flight may predate the job
			s.skipUntil = time.Time{}
		}
	}
}

// updateSource is like Capsule.update, but runs the given function on the state of the named queue. It does not call
// the function if the capsule has no such queue.
func (c *Capsule) updateSource(queue string, change func(*source, time.Time)) {
	c.update(func(now time.Time) {
		for _, s := range c.sources {
			if s.name == queue {
				change(s, now)
			}
		}
	})
}
