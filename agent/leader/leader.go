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
	m           *Member
	w           World
	term        int64
	phase       phase
	q           *queue.Queue // nil until the state is recovered
	lastTick    time.Time
	ticks       int
	afterResign []func() // wait for a resignation

	backgroundScheduled bool // their next step is scheduled

	writer
	dispatcher
	reader
	cleaner
	evictor
	recovery recovery
	dead     deadLetters
	removals removals
	scan     sourceScan
	losses   lossDetector
	fleet    fleet
	features featureStates
	failures failures
	tracker  Tracker             // see tracked
	progress map[uint64]Progress // of running jobs, by sequence
}

// isReady reports whether the leader has recovered, and still writes.
func (l *leader) isReady() bool { return l.phase == serving || l.phase == resigning }

// isStopped reports whether the term is over.
func (l *leader) isStopped() bool { return l.phase >= resigned }

// unlessStopped calls f unless the leader has stopped.
func (l *leader) unlessStopped(f func()) func() {
	return func() {
		if !l.isStopped() {
			f()
		}
	}
}

// setPhase is the only place where the phase changes. A queue counts as this agent's from the election on, or peers would hand it more
// while it recovers.
func (l *leader) setPhase(next phase) {
	if next == recovering {
		l.m.o.Balance.Add(1)
	} else if next > serving && (l.phase == recovering || l.phase == serving) {
		l.m.o.Balance.Add(-1)
	}
	l.phase = next
}

// startServing serves from now on.
func (l *leader) startServing() {
	l.setPhase(serving)
	l.lastTick = l.w.Now()
	l.lastDecision, l.fleet.listeningSince = l.lastTick, l.lastTick
	l.m.handleElected()
	l.m.log.Info("this agent leads the queue: it decides which job runs next", "term", l.term, "stored", l.ends.Messages)
	l.w.After(l.m.o.Beat, l.tick)
	l.w.After(l.m.o.Beat/2, l.collectGarbage)
	l.moveDeadLetters()
	l.removeDelayed()
	l.announceTerm()
}

// announceTerm ends the term of a leader that was only slow. If it is idle, it writes nothing, and would go on answering from its old state.
// Any request with a newer term does that; this one has no other effect.
func (l *leader) announceTerm() {
	l.w.Ask(&Request{Term: l.term, Boot: l.m.o.Boot, Do: &Do{Plan: new(string)}}, func(*Answer, error) {}, nil)
}

// stop ends the term: another one leads, or nobody can.
func (l *leader) stop(why string) {
	switch {
	case l.isStopped():
		return
	case l.isReady():
		l.m.log.Warn("this agent does not lead the queue any more: another agent takes over", "reason", why, "term", l.term)
	default:
		l.m.reportCannotLead(why)
	}
	l.endTerm(stopped)
}

// resign ends the term cleanly: what was decided is written and answered. done is called when requests no longer reach this leader.
func (l *leader) resign(done func()) {
	l.afterResign = append(l.afterResign, done)
	if l.phase < serving {
		l.endTerm(resigned)
	} else if l.phase == serving {
		l.setPhase(resigning)
		l.dismissTakes()
		l.features.forgetNeeds()
		l.log.Seal()
		l.commit(func() { l.trackerOrNoop().Drain(func() { l.endTerm(resigned) }) })
		l.w.After(l.m.o.Patience, func() { l.stop("NATS did not confirm this agent's last write to the queue's journal") })
	}
}

func (l *leader) endTerm(how phase) {
	if l.isStopped() {
		return
	}
	l.setPhase(how)
	l.trackerOrNoop().Stop()
	l.m.election.running = false
	if l.m.lead != l {
		return
	}
	l.m.lead, l.m.leaderID = nil, ""
	l.w.Serve(nil, func(error) {
		for _, done := range l.afterResign {
			done()
		}
	})
	l.m.abandonRequests() // what this agent has asked itself
}

// stampAnswer fills in the fields that all answers have.
func (l *leader) stampAnswer(a Answer) *Answer {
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
		reply(l.stampAnswer(Answer{State: Gone}))
	case l.phase == stopped:
	case r.Term > l.term && !l.m.isDisabled(ruleAskNewerLeader):
		l.stop("a newer leader has been elected for the queue")
	case l.phase != serving:
		reply(l.stampAnswer(Answer{State: Wait, Problems: l.problems()}))
	case r.Take != nil:
		l.handleTake(r, reply, work)
	case r.Settle != nil:
		l.handleSettle(r, reply)
	case r.Beat != nil:
		l.handleHeartbeat(r, reply, work)
	case r.Adopt != nil:
		l.handleAdopt(r, reply)
	case r.Unpark:
		l.unpark(r.Boot)
		reply(l.stampAnswer(Answer{}))
	case r.Do != nil:
		l.handleDo(r.Do, reply)
	}
	l.makeProgress()
}

// makeProgress serves takes with the messages in memory, reads more, and wakes agents that wait for work. It follows every event.
func (l *leader) makeProgress() {
	if l.phase != serving || l.listing {
		return
	}
	now := l.w.Now()
	l.applyVersions()
	l.dispatch(now)
	l.freeCapacity()
	l.wakeOne()
	l.prefetch()
	l.armTimer(now)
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
	if l.wasFrozen(now) {
		l.log.Doubt()
		l.q.Listen(now)
		l.fleet.resetLiveness(now)
	}
	l.lastTick = now
	for _, incarnation := range l.q.GiveUp(now) {
		l.m.log.Warn("an agent has been silent for the queue's ack_wait: its jobs return to the queue", "boot", incarnation)
	}
	l.runBackgroundWork()
	l.reviewFleet(now)
	l.watchLosses(now)
	l.commit(nil)
	l.checkAnchor(now)
	l.ticks++
	if !l.isDormant(now) || l.ticks%dormantPollHeartbeats == 0 {
		l.pollStream()
	}
	l.makeProgress()
}

// wasFrozen reports whether this agent was frozen since its last tick.
func (l *leader) wasFrozen(now time.Time) bool { return now.Sub(l.lastTick) > 2*l.m.o.Beat }

const (
	// dormantHeartbeats is after how long without a decision an empty queue is dormant.
	dormantHeartbeats = 10
	// dormantPollHeartbeats is the number of beats between two looks at its stream. They only make up for a lost notice.
	dormantPollHeartbeats = 3
)

// isDormant reports whether the queue has been empty for long enough to be checked less often.
func (l *leader) isDormant(now time.Time) bool {
	return now.Sub(l.lastDecision) >= dormantHeartbeats*l.m.o.Beat && l.q.Size() == 0
}

// watchDeadlines acts on overdue records and takes four times a beat: members that wait much longer believe that nobody leads.
func (l *leader) watchDeadlines() {
	if l.isStopped() {
		return
	}
	l.w.After(l.m.o.Beat/4, l.watchDeadlines)
	l.log.Tick(l.w.Now(), l.m.o.Beat/4)
	l.runLogEffects()
	l.expireTakes()
}

// reloadDefinition follows another definition.
func (l *leader) reloadDefinition(def config.Queue) {
	l.q.Reload(l.w.Now(), def)
	l.afterReload()
}

// afterReload does what [queue.Queue.Reload] asks for.
func (l *leader) afterReload() {
	if !l.isReady() { // it is about to be listed
		return
	}
	if !l.q.HasListing() {
		l.startListing()
	}
	l.runBackgroundWork()
	l.w.Soon(l.unlessStopped(l.makeProgress)) // a higher limit may let jobs start
}

// runBackgroundWork lets the queue do its long work in steps, behind the events that arrive meanwhile. Each step waits until the journal has
// the last one, or an urgent job's record would queue behind all of them.
func (l *leader) runBackgroundWork() {
	if l.backgroundScheduled || l.phase != serving || !l.q.Chores(l.w.Now()) {
		return
	}
	l.backgroundScheduled = true
	next := l.unlessStopped(func() {
		l.backgroundScheduled = false
		l.runBackgroundWork()
		l.commit(nil)
		l.makeProgress()
	})
	l.commit(func() { l.w.After(0, next) })
}
