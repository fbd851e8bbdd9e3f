package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// phase is how far a term has come. It only moves forward.
type phase uint8

const (
	candidate  phase = iota // writes its first record, and answers Wait
	recovering              // reads the journal and lists the stream, and answers Wait
	serving
	resigning // writes its last record, and answers Gone
	resigned  // answers Gone
	stopped   // was deposed or gave up, and answers nothing
)

// leader decides for a queue for one term. It runs on its member's goroutine. Each part has a file of its own.
type leader struct {
	m      *Member
	w      World
	term   int64
	phase  phase
	q      *queue.Queue // nil until the state is recovered
	ticked time.Time
	ticks  int
	ended  []func() // wait for a resignation

	atChores bool // their next step is scheduled

	writer
	dispatcher
	reader
	cleaner
	evictor
	recovery recovery
	dead     deadLetters
	removals removals
	scan     sourceScan
	losses   lossWatch
	fleet    fleet
	features featureStates
	failures failures
	tracker  Tracker             // see tracked
	progress map[uint64]Progress // of running jobs, by sequence
}

// ready reports whether the leader has recovered, and still writes.
func (l *leader) ready() bool { return l.phase == serving || l.phase == resigning }

// stopped reports whether the term is over.
func (l *leader) stopped() bool { return l.phase >= resigned }

// unless calls f unless the leader has stopped.
func (l *leader) unless(f func()) func() {
	return func() {
		if !l.stopped() {
			f()
		}
	}
}

// enter is the only place where the phase changes. A queue counts as this agent's from the election on, or peers would hand it more
// while it recovers.
func (l *leader) enter(next phase) {
	if next == recovering {
		l.m.o.Balance.Add(1)
	} else if next > serving && (l.phase == recovering || l.phase == serving) {
		l.m.o.Balance.Add(-1)
	}
	l.phase = next
}

// start serves from now on.
func (l *leader) start() {
	l.enter(serving)
	l.ticked = l.w.Now()
	l.decided, l.fleet.began = l.ticked, l.ticked
	l.m.elected()
	l.m.log.Info("this agent leads the queue: it decides which job runs next", "term", l.term, "stored", l.ends.Messages)
	l.w.After(l.m.o.Beat, l.tick)
	l.w.After(l.m.o.Beat/2, l.tidy)
	l.moveDeadLetters()
	l.removeDelayed()
	l.announce()
}

// announce ends the term of a leader that was only slow. If it is idle, it writes nothing, and would go on answering from its old state.
// Any request with a newer term does that; this one has no other effect.
func (l *leader) announce() {
	l.w.Ask(&Request{Term: l.term, Boot: l.m.o.Boot, Do: &Do{Plan: new(string)}}, func(*Answer, error) {}, nil)
}

// stop ends the term: another one leads, or nobody can.
func (l *leader) stop(why string) {
	switch {
	case l.stopped():
		return
	case l.ready():
		l.m.log.Warn("this agent does not lead the queue any more: another agent takes over", "reason", why, "term", l.term)
	default:
		l.m.cannotLead(why)
	}
	l.end(stopped)
}

// resign ends the term cleanly: what was decided is written and answered. done is called when requests no longer reach this leader.
func (l *leader) resign(done func()) {
	l.ended = append(l.ended, done)
	if l.phase < serving {
		l.end(resigned)
	} else if l.phase == serving {
		l.enter(resigning)
		l.dismissTakes()
		l.features.forgetNeeds()
		l.log.Seal()
		l.commit(func() { l.tracked().Drain(func() { l.end(resigned) }) })
		l.w.After(l.m.o.Patience, func() { l.stop("NATS did not confirm this agent's last write to the queue's journal") })
	}
}

func (l *leader) end(how phase) {
	if l.stopped() {
		return
	}
	l.enter(how)
	l.tracked().Stop()
	l.m.election.running = false
	if l.m.lead != l {
		return
	}
	l.m.lead, l.m.name = nil, ""
	l.w.Serve(nil, func(error) {
		for _, done := range l.ended {
			done()
		}
	})
	l.m.abandon() // what this agent has asked itself
}

// answer fills in the fields that all answers have.
func (l *leader) answer(a Answer) *Answer {
	a.Leader = l.m.o.Agent
	if !l.log.Proven().IsZero() { // a term that is not in the journal yet may never be, and must not end another one
		a.Term = l.term
	}
	return &a
}

// Handle implements Server.
func (l *leader) Handle(r *Request, reply func(*Answer), work func()) {
	switch {
	case l.phase == resigning || l.phase == resigned:
		reply(l.answer(Answer{State: Gone}))
	case l.phase == stopped:
	case r.Term > l.term && !l.m.breaks(ruleStarting):
		l.stop("a newer leader has been elected for the queue")
	case l.phase != serving:
		reply(l.answer(Answer{State: Wait, Problems: l.problems()}))
	case r.Take != nil:
		l.take(r, reply, work)
	case r.Settle != nil:
		l.settle(r, reply)
	case r.Beat != nil:
		l.beat(r, reply, work)
	case r.Adopt != nil:
		l.adopt(r, reply)
	case r.Unpark:
		l.unpark(r.Boot)
		reply(l.answer(Answer{}))
	case r.Do != nil:
		l.do(r.Do, reply)
	}
	l.pump()
}

// pump serves takes with the messages in memory, reads more, and wakes agents that wait for work. It follows every event.
func (l *leader) pump() {
	if l.phase != serving || l.listing {
		return
	}
	now := l.w.Now()
	l.replace()
	l.dispatch(now)
	l.makeRoom()
	l.wake()
	l.read()
	l.due(now)
	l.followSources()
	l.commit(nil)
}

// tick does the leader's periodic work, once a beat.
func (l *leader) tick() {
	if l.phase != serving {
		return
	}
	l.w.After(l.m.o.Beat, l.tick)
	now := l.w.Now()
	if l.stoodStill(now) {
		l.log.Doubt()
		l.q.Listen(now)
		l.fleet.listen(now)
	}
	l.ticked = now
	for _, boot := range l.q.GiveUp(now) {
		l.m.log.Warn("an agent has been silent for the queue's ack_wait: its jobs return to the queue", "boot", boot)
	}
	l.doChores()
	l.reviewFleet(now)
	l.watchLosses(now)
	l.commit(nil)
	l.checkAnchor(now)
	l.ticks++
	if !l.dormant(now) || l.ticks%dormantLooks == 0 {
		l.look()
	}
	l.pump()
}

// stoodStill reports whether this agent was frozen since its last tick.
func (l *leader) stoodStill(now time.Time) bool { return now.Sub(l.ticked) > 2*l.m.o.Beat }

const (
	// dormantBeats is after how long without a decision an empty queue is dormant.
	dormantBeats = 10
	// dormantLooks is the number of beats between two looks at its stream. They only make up for a lost notice.
	dormantLooks = 3
)

// dormant reports whether the queue has been empty for long enough to be checked less often.
func (l *leader) dormant(now time.Time) bool {
	return now.Sub(l.decided) >= dormantBeats*l.m.o.Beat && l.q.Size() == 0
}

// watchDeadlines acts on overdue records and takes four times a beat: members that wait much longer believe that nobody leads.
func (l *leader) watchDeadlines() {
	if l.stopped() {
		return
	}
	l.w.After(l.m.o.Beat/4, l.watchDeadlines)
	l.log.Tick(l.w.Now(), l.m.o.Beat/4)
	l.drive()
	l.expireTakes()
}

// define follows another definition.
func (l *leader) define(def config.Queue) {
	l.q.Reload(l.w.Now(), def)
	l.redefined()
}

// redefined does what [queue.Queue.Reload] asks for.
func (l *leader) redefined() {
	if !l.ready() { // it is about to be listed
		return
	}
	if !l.q.HasListing() {
		l.list()
	}
	l.doChores()
	l.w.Soon(l.unless(l.pump)) // a higher limit may let jobs start
}

// doChores lets the queue do its long work in steps, behind the events that arrive meanwhile. Each step waits until the journal has
// the last one, or an urgent job's record would queue behind all of them.
func (l *leader) doChores() {
	if l.atChores || l.phase != serving || !l.q.Chores(l.w.Now()) {
		return
	}
	l.atChores = true
	next := l.unless(func() {
		l.atChores = false
		l.doChores()
		l.commit(nil)
		l.pump()
	})
	l.commit(func() { l.w.After(0, next) })
}
