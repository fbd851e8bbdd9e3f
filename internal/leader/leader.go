package leader

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// phase is a stage in a leader's life, from its candidacy until it has resigned or stopped. A leader never returns to
// an earlier phase.
type phase uint8

const (
	candidate  phase = iota // writes its first record, and answers Wait
	recovering              // reads the journal and lists the stream, and answers Wait
	serving
	resigning // writes its last record, and answers Gone
	resigned  // answers Gone
	stopped   // was deposed or gave up, and answers nothing
)

// leader makes the decisions for one queue during one term, which lasts from an election until the leader resigns or is
// deposed. It runs on the goroutine of its [Member]. Each of its components is defined in a separate file.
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

// setPhase moves the leader to the given phase, and updates the count of queues that this agent leads. All phase
// changes go through this method.
//
// A queue is counted as soon as the election is won, before the recovery. Otherwise the agent would look less busy than
// it is, and other agents would hand more queues over to it.
func (l *leader) setPhase(next phase) {
	if next == recovering {
		l.m.o.Balance.Add(1)
	} else if next > serving && (l.phase == recovering || l.phase == serving) {
		l.m.o.Balance.Add(-1)
	}
	l.phase = next
}

// startServing ends the new leader's recovery, so that it begins to serve requests. It starts the periodic work, and
// resumes storing dead letters and deleting delayed jobs. It then announces its leadership, so that a previous leader
// stops.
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

// announceTerm makes sure that the previous leader stops, in case it was only slow and is still running. It sends a
// harmless request that carries the new, higher term number. Without that request, an idle previous leader would keep
// answering from stale state, because it writes nothing and so never finds out that it was deposed.
func (l *leader) announceTerm() {
	l.w.Ask(&Request{Term: l.term, Boot: l.m.o.Boot, Do: &Do{Plan: new(string)}}, func(*Answer, error) {}, nil)
}

// stop ends this agent's leadership at once, without writing the pending decisions, and reports the given reason. It is
// used when the leader was deposed or cannot go on. Decisions that have taken effect are kept for the member's next term.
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

// yield stops this leader because another one was elected, and sends the new leader a heartbeat at once. The answer
// resets this agent's election backoff. Otherwise the backoff would delay a takeover if the new leader stopped soon.
func (l *leader) yield(why string) {
	l.stop(why)
	l.m.w.Soon(l.m.sendHeartbeat)
}

// resign ends this agent's leadership gracefully: it first writes the pending decisions and sends their answers. It
// calls the callback once requests no longer reach this leader. If the last write is not confirmed within
// Options.Patience, the leader stops anyway.
func (l *leader) resign(done func()) {
	l.afterResign = append(l.afterResign, done)
	if l.phase < serving {
		l.endTerm(resigned)
	} else if l.phase == serving {
		l.setPhase(resigning)
		l.dismissTakes()
		l.log.Seal()
		l.commit(func() { l.trackerOrNoop().Drain(func() { l.endTerm(resigned) }) })
		l.w.After(l.m.o.Patience, func() { l.stop("NATS did not confirm this agent's last write to the queue's journal") })
	}
}

// endTerm moves the leader to the given final phase, either resigned or stopped. It stops the [Tracker], and
// unsubscribes from the queue's requests.
func (l *leader) endTerm(how phase) {
	if l.isStopped() {
		return
	}
	l.setPhase(how)
	l.m.o.Unwritten = l.log.Unwritten()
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

// stampAnswer returns a copy of the answer with the leader's agent id and term number filled in.
func (l *leader) stampAnswer(a Answer) *Answer {
	a.Leader = l.m.o.Agent
	// A candidate may still lose. If it named its term, members would pass the number on and stop a healthy leader.
	if !l.log.ProvenAt().IsZero() {
		a.Term = l.term
	}
	return &a
}

// Handle passes an agent's request to the handler for its kind; see [Server]. A leader that is not ready yet answers
// [Wait], one that is resigning or has resigned answers [Gone], and one that has stopped does not answer. If the
// request shows that a newer leader was elected, this leader stops.
func (l *leader) Handle(r *Request, reply func(*Answer), work func()) {
	if l.phase == serving && r.concernsWorkers() {
		l.recordSlots(r)
	}
	switch {
	case l.phase == resigning || l.phase == resigned:
		reply(l.stampAnswer(Answer{State: Gone}))
	case l.phase == stopped:
	case r.Term > l.term && !l.m.isDisabled(ruleAskNewerLeader):
		l.yield("a newer leader has been elected for the queue")
	case l.phase != serving:
		a := Answer{State: Wait, Problems: l.problems()}
		if r.Beat != nil { // a new agent need not wait for the recovery to learn this leader's version
			a.Abilities = ownAbilities
		}
		reply(l.stampAnswer(a))
	case r.Take != nil && !r.Supported:
		reply(l.stampAnswer(Answer{State: Wait}))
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

// makeProgress does all the work that an event might have made possible, so the leader calls it after every event. It
// answers requests for jobs from memory, frees capacity for publishers, wakes a waiting agent, starts reads, and
// commits the decisions to the journal. It does nothing while the leader waits for the stream's message counts.
func (l *leader) makeProgress() {
	if l.phase != serving || l.awaitsListing() {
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

// tick does the leader's periodic work, once per heartbeat interval. It requeues the jobs of agents that have stopped
// sending heartbeats, and checks the other agents, the journal and the stream. If this process was paused, tick first
// restarts the timeouts of all agents, because the leader could not hear their heartbeats during the pause.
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
	l.retryDeadLetters()
	l.learnKinds()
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
	return now.Sub(l.lastDecision) >= dormantHeartbeats*l.m.o.Beat && l.q.Size() == 0 && !l.listing
}

// watchDeadlines handles journal writes and requests for jobs that are overdue. It runs four times per heartbeat
// interval, because an agent that has to wait much longer for an answer assumes that there is no leader.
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

// afterReload updates the leader after the queue's definition has changed. If the change made the queue discard its
// message counts, afterReload fetches them from the stream again. It then resumes the background work and the delivery
// of jobs.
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
// step starts only after the previous step's decisions are in the journal. Otherwise the decisions of many steps could
// pile up, and the journal record for an urgent job would have to wait behind them.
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
