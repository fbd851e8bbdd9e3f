package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// phase is a stage in the life of a term. A term never returns to an earlier phase.
type phase uint8

const (
	candidate  phase = iota // writes its first record, and answers Wait
	recovering              // reads the journal and lists the stream, and answers Wait
	serving
	resigning // writes its last record, and answers Gone
	resigned  // answers Gone
	stopped   // was deposed or gave up, and answers nothing
)

// leader makes the decisions for one queue during one term. It runs on its member's goroutine. Each of its components
// is defined in a separate file.
type leader struct {
	m           *Member
	w           World
	term        int64
	phase       phase
	q           *queue.Queue // nil until the state is recovered
	lastTick    time.Time
	ticks       int
	afterResign []func() // called when the resignation is complete

	backgroundScheduled bool // the next step of runBackgroundWork is scheduled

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
	tracker  Tracker             // may be nil; see trackerOrNoop
	progress map[uint64]Progress // of running jobs, by sequence
}

// isReady reports whether the leader has finished its recovery, and its term has not ended.
func (l *leader) isReady() bool { return l.phase == serving || l.phase == resigning }

// isStopped reports whether the term is over.
func (l *leader) isStopped() bool { return l.phase >= resigned }

// unlessStopped wraps f in a callback that does nothing once the term has ended.
func (l *leader) unlessStopped(f func()) func() {
	return func() {
		if !l.isStopped() {
			f()
		}
	}
}

// setPhase changes the phase, and updates the count of queues that this agent leads. All phase changes go through it. A
// queue counts as soon as the election is won. Otherwise other agents would hand this one more queues during the
// recovery.
func (l *leader) setPhase(next phase) {
	if next == recovering {
		l.m.o.Balance.Add(1)
	} else if next > serving && (l.phase == recovering || l.phase == serving) {
		l.m.o.Balance.Add(-1)
	}
	l.phase = next
}

// startServing ends the recovery. It starts the periodic work, resumes the pending dead letters and removals, and
// announces the term.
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

// announceTerm sends a harmless request with the new term's number, which stops a previous leader that was only slow.
// An idle leader writes nothing, so it would not notice that it was deposed, and would keep answering from stale state.
func (l *leader) announceTerm() {
	l.w.Ask(&Request{Term: l.term, Boot: l.m.o.Boot, Do: &Do{Plan: new(string)}}, func(*Answer, error) {}, nil)
}

// stop ends the term at once, without writing pending decisions, and reports why. It is used when the leader was
// deposed or cannot go on.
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

// resign ends the term gracefully: it writes the pending decisions and sends their answers first. It calls done once
// requests no longer reach this leader. If the last write is not confirmed within Options.Patience, the leader stops
// anyway.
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

// endTerm moves the leader to the final phase how, stops the tracker, and unsubscribes from the queue's requests.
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
	l.m.abandonRequests() // the local member's requests to this leader
}

// stampAnswer returns a with the leader's agent id and term filled in.
func (l *leader) stampAnswer(a Answer) *Answer {
	a.Leader = l.m.o.Agent
	// A candidate may still lose. If it named its term, members would pass the number on and stop a healthy leader.
	if !l.log.ProvenAt().IsZero() {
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

// makeProgress does all work that an event may have made possible. It serves takes from memory, frees capacity, wakes a
// waiting member, starts reads, and commits the decisions. The leader calls it after every event. It does nothing
// during a listing.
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

// tick does the leader's periodic work, once per heartbeat interval. It returns the jobs of silent agents to the queue,
// and checks the fleet, the journal and the stream. If this process was frozen, it first restarts all agents' timeouts,
// because their silence proves nothing.
func (l *leader) tick() {
	if l.phase != serving {
		return
	}
	l.w.After(l.m.o.Beat, l.tick)
	now := l.w.Now()
	if l.wasFrozen(now) {
		l.log.RequireVerify()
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

// wasFrozen reports whether the last tick was more than two heartbeat intervals ago, which means that this process was
// paused.
func (l *leader) wasFrozen(now time.Time) bool { return now.Sub(l.lastTick) > 2*l.m.o.Beat }

const (
	// dormantHeartbeats is how long an empty queue must go without a decision before it counts as dormant.
	dormantHeartbeats = 10
	// dormantPollHeartbeats is the interval at which the stream of a dormant queue is polled. Polling only makes up for
	// lost notices.
	dormantPollHeartbeats = 3
)

// isDormant reports whether the queue has been empty and idle for long enough to be polled less often.
func (l *leader) isDormant(now time.Time) bool {
	return now.Sub(l.lastDecision) >= dormantHeartbeats*l.m.o.Beat && l.q.Size() == 0
}

// watchDeadlines handles overdue journal writes and takes, four times per heartbeat interval. It runs that often
// because a member that waits much longer for an answer assumes that there is no leader.
func (l *leader) watchDeadlines() {
	if l.isStopped() {
		return
	}
	l.w.After(l.m.o.Beat/4, l.watchDeadlines)
	l.log.Tick(l.w.Now(), l.m.o.Beat/4)
	l.runLogEffects()
	l.expireTakes()
}

// reloadDefinition applies a changed queue definition.
func (l *leader) reloadDefinition(def config.Queue) {
	l.q.Reload(l.w.Now(), def)
	l.afterReload()
}

// afterReload does the work that a changed definition leaves to the leader: it lists the stream again if the queue has
// dropped its listing, and resumes background work and dispatching.
func (l *leader) afterReload() {
	if !l.isReady() { // the recovery is about to list the stream
		return
	}
	if !l.q.HasListing() {
		l.startListing()
	}
	l.runBackgroundWork()
	l.w.Soon(l.unlessStopped(l.makeProgress)) // a higher limit may let jobs start
}

// runBackgroundWork runs the queue's long tasks one step at a time, and lets other events run between the steps. Each
// step waits until the journal has the previous one. Otherwise the record of an urgent job would queue behind all the
// steps.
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
