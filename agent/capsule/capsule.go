package capsule

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/inflight"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// demandTimeout is how long an app counts as being there after its last pull.
	demandTimeout = 5 * time.Second
	// yieldAfter is how long an app may be busy with other queues before it gives up the lease of one that it does not work on.
	yieldAfter = time.Second
	// leaseClaimTimeout is how long a pull that does not wait stays open for a lease that is being claimed.
	leaseClaimTimeout = 500 * time.Millisecond
	// leaderRetryDelay is the pause before a queue is asked again that has no leader.
	leaderRetryDelay = 20 * time.Millisecond
	// noWaitTimeout is how long a pull that does not wait may take: a queue's first leader has to make its streams.
	noWaitTimeout = 5 * time.Second
	// leaderlessTimeout is how long a queue that nobody leads holds up those behind it: by then another agent should lead.
	leaderlessTimeout = 1500 * time.Millisecond
	// settleTimeout is how long settlements that came with a pull hold up takes: JetStream may not hear for long that a delayed message is done.
	settleTimeout = 5 * time.Second
	// linger is how long a pull that has messages goes on asking for more, and how long it waits for one answer.
	linger = 50 * time.Millisecond
	// standbyPollFactor is how many poll intervals lie between two looks of a standby.
	standbyPollFactor = 3
)

// Seat is where a queue's leader is asked.
type Seat interface {
	Take(t leader.Take, done func(leader.TakeResult))
	Unpark()
}

// Options configure a capsule. Its functions must not block, and must not call the capsule.
type Options struct {
	Name         string
	Queues       []string // in strict order, unless SetTurns says otherwise; each is served from its first Define on
	Concurrency  int      // the most messages in the app's hands; at least 1
	PollInterval time.Duration
	Seats        map[string]Seat
	// Message makes of what a leader handed out a message for apps.
	Message func(queue string, r *leader.TakeResult, i int, t *broker.Tenure) *broker.Message
	// Unused gives back a message that no app had.
	Unused func(*broker.Message)
	Logger hclog.Logger
	// Demand is told when an app comes (an open pull, or messages in its hands) or has gone; Failing when it begins to die again and
	// again with what it gets, or does so no more; Want whether the capsule wants a queue's lease; Idle, after SetHandOver, that nothing
	// of a queue is out.
	Demand  func(bool)
	Failing func(bool)
	Want    func(queue string, want bool)
	Idle    func(queue string)
	Taken   func(queue string, n int) // what came of a take
}

// Capsule serves the pulls of one capsule. Its methods are safe for several goroutines; all but Pull return at once.
type Capsule struct {
	o         Options
	callbacks *loop.Loop // of the owner's functions

	mu            sync.Mutex
	sources       []*source
	rotation      rotation
	capacity      capacity
	concurrency   int // in force; derived from capacity
	pulls         []*pull
	working       bool             // jobs were in flight after the last change
	lastWorking   time.Time        // when that was last so
	fullSince     time.Time        // since when all slots are in use; zero: they are not
	lastLimited   time.Time        // when the concurrency last kept free handlers idle
	emptying      *inflight.Worker // gets no jobs until it holds none, so that a job can run alone
	activeSource  *source          // whose leader is being asked
	takeSentAt    time.Time        // when it was asked, or last answered one of several takes
	pendingCredit int              // the credit of the takes under way
	parkedCredit  int              // the credit of that take if it may be parked, else 0
	delivered     uint64
	takes         uint64
	emptyTakes    uint64
	draining      bool
	stopped       bool
	timer         *time.Timer
	lastActive    time.Time // when an app was there last
	lastOpenPull  time.Time // when there was an open pull last
	failing       failureTracker
	// What the owner was told last.
	reportedDemand, reportedFailing bool
}

// source is one queue of the capsule.
type source struct {
	name            string
	seat            Seat
	def             config.Queue
	defined         bool
	skipUntil       time.Time     // until then it has said that there is nothing, and it has not called since
	latency         time.Duration // its last answer did
	nextStandbyPoll time.Time     // when a standby looks next
	standby         bool
	empty           bool // it had less last than was asked for
	unconstrained   bool // its leader has said last that no settlement would make room for more
	tenure          *broker.Tenure
	canPark         bool // its leader would park a take
	handOver        bool
	deprioritized   bool // the lease is for others, whose apps are well
	load            inflight.Load
	advice          queue.Advice  // of its leader
	accepted        queue.Accepts // as its last take said
	passedOverSince time.Time     // since when the app gets jobs of other queues, and this one has had no turn; zero: it has
	wakeups         int           // how often it has called
	quota           int           // how many jobs it may still be asked for in this round of turns
	leaderless      bool          // nobody led it when it was asked last
	leaderlessSince time.Time     // of silent
	// What the owner was told last.
	reportedWant, reportedIdle bool
}

// pull is a request that is being served.
type pull struct {
	max            int
	worker         *inflight.Worker // nil without a session
	messages       []*broker.Message
	arrived        time.Time
	firstMessageAt time.Time // when it got its first message
	deadline       time.Time
	noWait         bool // it does not wait
	timedOut       bool // and its time was over before all queues had answered
	mayAwaitLease  bool // and the capsule wanted no lease before it
	settled        bool // the settlements that came with it are done
	ended          bool
	answer         chan<- []*broker.Message
}

// New makes a capsule that serves no queue yet: see Define.
func New(o Options) *Capsule {
	c := &Capsule{o: o, callbacks: loop.New(), concurrency: o.Concurrency, capacity: capacity{configured: o.Concurrency}}
	for _, name := range o.Queues {
		c.sources = append(c.sources, &source{name: name, seat: o.Seats[name]})
	}
	c.timer = time.AfterFunc(time.Hour, func() { c.update(func(time.Time) {}) })
	return c
}

// update changes the capsule's state, and then serves its pulls.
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
	change(now)
	c.working = c.inFlight() > 0
	c.updateFullSince(now)
	c.updateLastLimited(now)
	if c.stopped {
		return
	}
	c.servePulls(now)
	c.recallStaleParkedTake(now)
	c.resetTimer(now)
	c.notifyOwner(now)
}

// Pull serves one pull. It returns when there is at least one message and nothing else is about to arrive, with nothing when the
// request's wait is over or the capsule drains, and with an error when ctx ended, the capsule stopped, or one that does not wait got no
// answer from a queue. Messages that are returned are the caller's.
func (c *Capsule) Pull(ctx context.Context, r Request) ([]*broker.Message, error) {
	answer := make(chan []*broker.Message, 1)
	p := &pull{max: max(r.Max, 1), worker: r.Worker, noWait: r.Wait <= 0, settled: r.After == nil, answer: answer}
	stopped := false
	c.update(func(now time.Time) {
		if stopped = c.stopped; stopped {
			return
		}
		p.arrived, p.deadline, p.mayAwaitLease = now, now.Add(r.Wait), p.noWait && (!c.hasDemand(now) || c.hasYieldedLease())
		if p.noWait {
			p.deadline = now.Add(noWaitTimeout)
			for _, s := range c.sources {
				s.skipUntil = time.Time{} // it looks thoroughly
			}
		}
		c.lastActive = now
		c.pulls = append(c.pulls, p)
		c.declare(&r)
	})
	if stopped {
		return nil, ErrStopped
	}
	after := r.After
	for {
		select {
		case got := <-answer:
			if p.timedOut && len(got) == 0 && r.After == nil { // what became of settlements is told in any case
				return nil, errNoAnswer
			}
			return got, nil
		case <-after:
			after = nil
			c.update(func(time.Time) {
				p.settled = true
				for _, s := range c.sources {
					if !s.unconstrained {
						s.skipUntil = time.Time{}
					}
				}
			})
		case <-ctx.Done():
			c.update(func(time.Time) { c.finishPull(p) })
			if got := <-answer; len(got) > 0 {
				return got, nil
			}
			return nil, ctx.Err()
		}
	}
}

// finishPull answers a pull and takes it out of the line.
func (c *Capsule) finishPull(p *pull) {
	if p.ended {
		return
	}
	p.ended = true
	for i, q := range c.pulls {
		if q == p {
			c.pulls = append(c.pulls[:i], c.pulls[i+1:]...)
			break
		}
	}
	p.answer <- p.messages
}

// servePulls ends the pulls whose time is over, and asks the first queue that may have a message.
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
			c.finishPull(p) // which takes it out of the line
			i--
		}
	}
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
		if p := c.pulls[i]; len(p.messages) > 0 || p.noWait && c.allSettled() && !c.hasLeaderlessQueue() && !c.awaitsLease(p, now) {
			c.finishPull(p) // nothing else is about to arrive
			i--
		}
	}
}

// allSettled reports whether no settlements that came with a pull are being carried out.
func (c *Capsule) allSettled() bool {
	for _, p := range c.pulls {
		if !p.settled {
			return false
		}
	}
	return true
}

// hasLeaderlessQueue reports whether one of the queues has no leader at the moment. Then nobody knows what it has.
func (c *Capsule) hasLeaderlessQueue() bool {
	for _, s := range c.sources {
		if s.leaderless {
			return true
		}
	}
	return false
}

// awaitsLease reports whether a lease may be about to come for a pull that does not wait. A lease is wanted only while an app is there, so
// one that looks in now and then would never find it held.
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

// resetTimer sets the timer for what happens by itself.
func (c *Capsule) resetTimer(now time.Time) {
	next := now.Add(time.Hour)
	wakeAt := func(t time.Time) {
		if t.After(now) && t.Before(next) {
			next = t
		}
	}
	noneUnsettled := true // the pulls are in the order in which they came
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
			wakeAt(now.Add(c.o.PollInterval)) // the job in the way may be another capsule's, whose end this one does not hear of
		}
		for _, s := range c.sources {
			wakeAt(s.skipUntil)
			if s.standby {
				wakeAt(s.nextStandbyPoll)
			}
		}
	}
	wakeAt(c.lastActive.Add(demandTimeout + time.Millisecond))
	wakeAt(c.lastOpenPull.Add(yieldAfter + time.Millisecond))
	for _, s := range c.sources {
		if s.def.SingleActiveConsumer && !s.passedOverSince.IsZero() {
			wakeAt(s.passedOverSince.Add(yieldAfter + time.Millisecond))
			wakeAt(c.lastWorking.Add(yieldAfter + time.Millisecond))
		}
	}
	wakeAt(c.failing.suspensionEnd(now))
	c.timer.Reset(next.Sub(now) + time.Microsecond)
}

// Work notes that a queue's leader has announced work.
func (c *Capsule) Work(queue string) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.wakeups++; s.skipUntil = time.Time{} })
}

// Stored notes that this agent has stored a message in a queue: the next pull asks for it. Pulls that wait are woken by the queue's
// leader.
func (c *Capsule) Stored(queue string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sources {
		if s.name == queue {
			s.wakeups++ // an answer that is under way may not know of it
			s.skipUntil = time.Time{}
		}
	}
}

func (c *Capsule) updateSource(queue string, change func(*source, time.Time)) {
	c.update(func(now time.Time) {
		for _, s := range c.sources {
			if s.name == queue {
				change(s, now)
			}
		}
	})
}
