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
	// demandMemory is how long an app counts as being there after its last pull.
	demandMemory = 5 * time.Second
	// elsewhere is how long an app may be busy with other queues before it gives up the lease of one that it does not work on.
	elsewhere = time.Second
	// claimPatience is how long a pull that does not wait stays open for a lease that is being claimed.
	claimPatience = 500 * time.Millisecond
	// again is the pause before a queue is asked again that has no leader.
	again = 20 * time.Millisecond
	// roundLimit is how long a pull that does not wait may take: a queue's first leader has to make its streams.
	roundLimit = 5 * time.Second
	// leaderless is how long a queue that nobody leads holds up those behind it: by then another agent should lead.
	leaderless = 1500 * time.Millisecond
	// unsettled is how long settlements that came with a pull hold up takes: JetStream may not hear for long that a delayed message is done.
	unsettled = 5 * time.Second
	// linger is how long a pull that has messages goes on asking for more, and how long it waits for one answer.
	linger = 50 * time.Millisecond
	// looks is how many poll intervals lie between two looks of a standby.
	looks = 3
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
	o     Options
	calls *loop.Loop // of the owner's functions

	mu          sync.Mutex
	sources     []*source
	rotation    rotation
	capacity    capacity
	concurrency int // in force; derived from capacity
	pulls       []*pull
	working     bool             // jobs were in flight after the last change
	worked      time.Time        // when that was last so
	full        time.Time        // since when all slots are in use; zero: they are not
	limited     time.Time        // when the concurrency last kept free handlers idle
	emptying    *inflight.Worker // gets no jobs until it holds none, so that a job can run alone
	asking      *source          // whose leader is being asked
	asked       time.Time        // when it was asked, or last answered one of several takes
	promised    int              // the credit of the takes under way
	parked      int              // the credit of that take if it may be parked, else 0
	delivered   uint64
	takes       uint64
	empty       uint64
	draining    bool
	stopped     bool
	timer       *time.Timer
	lastPull    time.Time // when an app was there last
	open        time.Time // when there was an open pull last
	failing     failing
	// What the owner was told last.
	toldDemand, toldFailing bool
}

// source is one queue of the capsule.
type source struct {
	name     string
	seat     Seat
	def      config.Queue
	defined  bool
	dry      time.Time     // until then it has said that there is nothing, and it has not called since
	took     time.Duration // its last answer did
	look     time.Time     // when a standby looks next
	standby  bool
	empty    bool // it had less last than was asked for
	loose    bool // its leader has said last that no settlement would make room for more
	tenure   *broker.Tenure
	parks    bool // its leader would park a take
	handOver bool
	behind   bool // the lease is for others, whose apps are well
	out      inflight.Load
	advice   queue.Advice  // of its leader
	accepted queue.Accepts // as its last take said
	passed   time.Time     // since when the app gets jobs of other queues, and this one has had no turn; zero: it has
	calls    int           // how often it has called
	quota    int           // how many jobs it may still be asked for in this round of turns
	silent   bool          // nobody led it when it was asked last
	since    time.Time     // of silent
	// What the owner was told last.
	toldWant, toldIdle bool
}

// pull is a request that is being served.
type pull struct {
	max      int
	worker   *inflight.Worker // nil without a session
	got      []*broker.Message
	arrived  time.Time
	served   time.Time // when it got its first message
	deadline time.Time
	once     bool // it does not wait
	silent   bool // and its time was over before all queues had answered
	first    bool // and the capsule wanted no lease before it
	settled  bool // the settlements that came with it are done
	ended    bool
	answer   chan<- []*broker.Message
}

// New makes a capsule that serves no queue yet: see Define.
func New(o Options) *Capsule {
	c := &Capsule{o: o, calls: loop.New(), concurrency: o.Concurrency, capacity: capacity{configured: o.Concurrency}}
	for _, name := range o.Queues {
		c.sources = append(c.sources, &source{name: name, seat: o.Seats[name]})
	}
	c.timer = time.AfterFunc(time.Hour, func() { c.with(func(time.Time) {}) })
	return c
}

// with changes the capsule's state, and then serves its pulls.
func (c *Capsule) with(change func(now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if len(c.pulls) > 0 {
		c.open = now
	}
	if len(c.pulls) > 0 || c.working {
		c.lastPull = now
	}
	if c.working {
		c.worked = now
	}
	c.noteLimit(now)
	change(now)
	c.working = c.inFlight() > 0
	c.noteFull(now)
	c.noteLimit(now)
	if c.stopped {
		return
	}
	c.pump(now)
	c.reviewParked(now)
	c.arm(now)
	c.tell(now)
}

// Pull serves one pull. It returns when there is at least one message and nothing else is about to arrive, with nothing when the
// request's wait is over or the capsule drains, and with an error when ctx ended, the capsule stopped, or one that does not wait got no
// answer from a queue. Messages that are returned are the caller's.
func (c *Capsule) Pull(ctx context.Context, r Request) ([]*broker.Message, error) {
	answer := make(chan []*broker.Message, 1)
	p := &pull{max: max(r.Max, 1), worker: r.Worker, once: r.Wait <= 0, settled: r.After == nil, answer: answer}
	stopped := false
	c.with(func(now time.Time) {
		if stopped = c.stopped; stopped {
			return
		}
		p.arrived, p.deadline, p.first = now, now.Add(r.Wait), p.once && (!c.there(now) || c.yielded())
		if p.once {
			p.deadline = now.Add(roundLimit)
			for _, s := range c.sources {
				s.dry = time.Time{} // it looks thoroughly
			}
		}
		c.lastPull = now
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
			if p.silent && len(got) == 0 && r.After == nil { // what became of settlements is told in any case
				return nil, errSilent
			}
			return got, nil
		case <-after:
			after = nil
			c.with(func(time.Time) {
				p.settled = true
				for _, s := range c.sources {
					if !s.loose {
						s.dry = time.Time{}
					}
				}
			})
		case <-ctx.Done():
			c.with(func(time.Time) { c.end(p) })
			if got := <-answer; len(got) > 0 {
				return got, nil
			}
			return nil, ctx.Err()
		}
	}
}

// end answers a pull and takes it out of the line.
func (c *Capsule) end(p *pull) {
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
	p.answer <- p.got
}

// pump ends the pulls whose time is over, and asks the first queue that may have a message.
func (c *Capsule) pump(now time.Time) {
	slow := c.draining || c.asking != nil && now.Sub(c.asked) >= linger
	for i := 0; i < len(c.pulls); i++ {
		p := c.pulls[i]
		p.settled = p.settled || now.Sub(p.arrived) >= unsettled
		if len(p.got) > 0 && p.served.IsZero() {
			p.served = now
		}
		lingered := slow || c.asking == nil && now.Sub(p.served) >= linger
		if !now.Before(p.deadline) || lingered && len(p.got) > 0 || c.draining && now.Sub(p.arrived) >= time.Second {
			p.silent = p.once && !c.draining
			c.end(p) // which takes it out of the line
			i--
		}
	}
	if c.draining || len(c.pulls) == 0 {
		return
	}
	if c.takesTurns() {
		c.askInTurn(now)
	} else {
		c.askFirst(now)
	}
	if c.asking != nil {
		return
	}
	for i := 0; i < len(c.pulls); i++ {
		if p := c.pulls[i]; len(p.got) > 0 || p.once && c.settledAll() && !c.silent() && !c.claiming(p, now) {
			c.end(p) // nothing else is about to arrive
			i--
		}
	}
}

// settledAll reports whether no settlements that came with a pull are being carried out.
func (c *Capsule) settledAll() bool {
	for _, p := range c.pulls {
		if !p.settled {
			return false
		}
	}
	return true
}

// silent reports whether one of the queues has no leader at the moment. Then nobody knows what it has.
func (c *Capsule) silent() bool {
	for _, s := range c.sources {
		if s.silent {
			return true
		}
	}
	return false
}

// claiming reports whether a lease may be about to come for a pull that does not wait. A lease is wanted only while an app is there, so
// one that looks in now and then would never find it held.
func (c *Capsule) claiming(p *pull, now time.Time) bool {
	if !p.first || now.Sub(p.arrived) >= claimPatience {
		return false
	}
	for _, s := range c.sources {
		if s.defined && s.def.SingleActiveConsumer && s.tenure == nil {
			return true
		}
	}
	return false
}

// arm sets the timer for what happens by itself.
func (c *Capsule) arm(now time.Time) {
	next := now.Add(time.Hour)
	at := func(t time.Time) {
		if t.After(now) && t.Before(next) {
			next = t
		}
	}
	unsure := true // the pulls are in the order in which they came
	for _, p := range c.pulls {
		at(p.deadline)
		if c.draining {
			at(p.arrived.Add(time.Second))
		}
		if !p.settled && unsure {
			unsure = false
			at(p.arrived.Add(unsettled))
		}
		if p.first {
			at(p.arrived.Add(claimPatience))
		}
	}
	if c.asking != nil {
		at(c.asked.Add(linger))
	} else if len(c.pulls) > 0 {
		if c.isolating(now) {
			at(now.Add(c.o.PollInterval)) // the job in the way may be another capsule's, whose end this one does not hear of
		}
		for _, s := range c.sources {
			at(s.dry)
			if s.standby {
				at(s.look)
			}
		}
	}
	at(c.lastPull.Add(demandMemory + time.Millisecond))
	at(c.open.Add(elsewhere + time.Millisecond))
	for _, s := range c.sources {
		if s.def.SingleActiveConsumer && !s.passed.IsZero() {
			at(s.passed.Add(elsewhere + time.Millisecond))
			at(c.worked.Add(elsewhere + time.Millisecond))
		}
	}
	at(c.failing.next(now))
	c.timer.Reset(next.Sub(now) + time.Microsecond)
}

// Work notes that a queue's leader has announced work.
func (c *Capsule) Work(queue string) {
	c.withSource(queue, func(s *source, _ time.Time) { s.calls++; s.dry = time.Time{} })
}

// Stored notes that this agent has stored a message in a queue: the next pull asks for it. Pulls that wait are woken by the queue's
// leader.
func (c *Capsule) Stored(queue string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sources {
		if s.name == queue {
			s.calls++ // an answer that is under way may not know of it
			s.dry = time.Time{}
		}
	}
}

func (c *Capsule) withSource(queue string, change func(*source, time.Time)) {
	c.with(func(now time.Time) {
		for _, s := range c.sources {
			if s.name == queue {
				change(s, now)
			}
		}
	})
}
