package queue

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/priority"
)

// A job that runs alone occupies a whole worker. These constants bound that cost while other jobs wait.
const (
	// One job may run alone for every agentsPerLane agents that have jobs, and at least one job. A job stops counting
	// towards that limit after aloneCountedFor, so that a hung job does not block the other isolated jobs forever.
	agentsPerLane   = 4
	aloneCountedFor = time.Minute
	// An isolation period is the time spent on draining a worker and running jobs alone. It ends with the first such
	// job that ends after isolationPeriod. After a crash, it ends when the worker is back, or after restartTimeout. A
	// cooldown follows, in which other jobs have the workers. It lasts at least cooldownFactor times as long as the
	// period, between minCooldown and maxCooldown.
	isolationPeriod = 5 * time.Second
	restartTimeout  = 10 * time.Second
	cooldownFactor  = 2
	minCooldown     = time.Second
	maxCooldown     = 10 * time.Minute
	// An agent has firstDrainTimeout to drain a worker. The timeout doubles after each failure, up to maxDoublings
	// times.
	firstDrainTimeout = 15 * time.Second
	maxDoublings      = 12
)

// isolationDegrees lists the degrees of isolation that only some workers can accept. The strictest comes first, because
// an idle worker is the rarer opportunity.
var isolationDegrees = [...]journal.Isolation{journal.Alone, journal.Suspect}

// isolation schedules the jobs that are suspected of crashing workers, which only some workers can accept. These jobs
// wait in separate queues, called lanes, in which tenants take turns. They therefore never block a request from a
// worker that cannot run them.
type isolation struct {
	clock *clock
	jobs  *jobs.Table
	sched *scheduler // replaced by reset

	lanes        [journal.Alone + 1]*priority.Queue // indexed by degree of isolation; nil for Shared
	alone        map[uint64]journal.Instant         // the start time of each job that runs alone
	sharedStarts int                                // ordinary starts since the last isolated one, for the starvation guard

	crashStats    crashStats      // for the whole queue
	lastEarlyPick journal.Instant // when pickForEarlyIsolation last picked a job

	periodStart journal.Instant // when the current isolation period began; 0 if there is none
	crashedAt   journal.Instant // when the period's worker crashed; 0 if it did not, or is back
	cooldownEnd journal.Instant // when the cooldown after the last period ends

	draining string            // the agent incarnation that is asked to drain a worker, or ""
	drains   map[string]*drain // by agent incarnation
}

// drain records the leader's latest request that an agent empty one of its workers, so that a job can run there alone.
// It is deleted when the agent starts such a job.
type drain struct {
	since    journal.Instant
	failures int
	blockers int // the number of jobs that were still running when the request timed out
}

func (d *drain) timeout() time.Duration { return firstDrainTimeout << min(d.failures, maxDoublings) }

// reset empties the queues of isolated jobs, and switches to the new scheduler sched.
func (i *isolation) reset(levels int, sched *scheduler) {
	i.sched = sched
	for _, degree := range isolationDegrees {
		i.lanes[degree] = priority.New(levels, 0)
	}
	if i.alone == nil {
		i.alone, i.drains = map[uint64]journal.Instant{}, map[string]*drain{}
	}
}

// countIsolatedReady counts the jobs in c that are ready to start, but need isolation from other jobs.
func countIsolatedReady(c *jobs.Counts) int {
	return c.Count(jobs.Ready) - c.CountOf(jobs.Ready, journal.Shared)
}

func countRunningAlone(c *jobs.Counts) int {
	return c.CountOf(jobs.Running, journal.Alone) + c.CountOf(jobs.Revoking, journal.Alone)
}

// refreshLanes adds the share to the queue for each degree of isolation in which it has a job that may start, and
// removes it from the others. open says that no limit holds the share back.
func (i *isolation) refreshLanes(s *share, open bool) {
	for _, degree := range isolationDegrees {
		seq := s.jobs.NextReady(degree, 0)
		in := open && seq != 0
		if in {
			i.lanes[degree].Wake(s.level, s.key, seq)
		} else if s.inLane[degree] {
			i.lanes[degree].Sleep(s.level, s.key)
		}
		s.inLane[degree] = in
	}
}

// laneTurn returns the share whose isolated job of the given degree should start before any ordinary job, or nil if
// there is none. Ordinary jobs of a higher level go first, subject to the starvation guard. While ordinary jobs wait, a
// job runs alone only if mayIsolate allows it.
func (q *Queue) laneTurn(degree journal.Isolation) *share {
	if q.jobs.CountOf(jobs.Ready, degree) == 0 {
		return nil
	}
	i := &q.isolation
	level, key, ok := i.lanes[degree].Next()
	if !ok || q.onlyHeadroomLeft(level) {
		return nil
	}
	if other, contested := q.nextLevel(); contested {
		guard := q.def.StarvationGuard
		if other < level && (guard == 0 || i.sharedStarts < guard) {
			return nil
		}
		if degree == journal.Alone && !q.isolation.mayIsolate() {
			return nil
		}
	}
	return q.shares[shareKey{level, key}]
}

// mayIsolate reports whether one more worker may be taken away from ordinary jobs to run a job alone.
func (i *isolation) mayIsolate() bool {
	return i.crashedAt == 0 && i.cooldownEnd <= i.clock.at && len(i.alone) < i.maxAlone()
}

// maxAlone returns how many jobs may run alone at the same time while ordinary jobs wait.
func (i *isolation) maxAlone() int { return max(i.jobs.Holders()/agentsPerLane, 1) }

// peekIsolated returns the next isolated job that a worker with the given accepts can run: its share, its message and
// its degree of isolation. The share is nil if there is no such job. The message is nil if it has to be read first.
// Jobs that must not start are finished or postponed on the way.
func (q *Queue) peekIsolated(accepts Accepts) (*share, *Message, journal.Isolation) {
	for n := 0; n < len(isolationDegrees); n++ {
		degree := isolationDegrees[n]
		s := q.laneTurn(degree)
		if s == nil || !accepts.Allows(degree) || q.hasOverdueTimersAt(s.level) {
			continue
		}
		seq := s.jobs.NextReady(degree, 0)
		m := q.rereads.get(seq)
		switch {
		case m == nil:
			q.rereads.needed[degree] = seq
			return s, nil, degree
		case !q.admit(m):
		case !q.postpone(s, m):
			return s, m, degree
		}
		n = -1 // the lanes have changed, so start over
	}
	return nil, nil, journal.Shared
}

// postpone moves m, the share's next job, to the job table if it must not start now, and reports whether it did. That
// happens if the job's tenant is quarantined and the job is not yet isolated, if the job is not due, or if its tenant
// is snoozed in a queue that cannot skip tenants. Postponing uses no attempt.
func (q *Queue) postpone(s *share, m *Message) bool {
	if m.Delay == 0 && (len(q.state.Ledger.Tenants) == 0 || q.keyed && !s.tenant.quarantined) {
		return false
	}
	a, b := q.accounts.get(q.keyOf(s, m.Line)), q.state.Back[m.Seq]
	op := journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Attempt: b.Attempt, Why: b.Why, Past: b.Past, Plain: m.ID == ""}
	op.At = m.expiry()
	// If tenants are not tracked separately, only this bound keeps the whole backlog from moving to the job table.
	isolate := q.accounts.isQuarantined(&a) && (q.keyed || s.jobs.CountOf(jobs.Ready, journal.Alone) < maxRereadsPerShare)
	until, needsLock := max(a.Snoozed, m.dueAt(&q.clock)), q.locks.neededLock(m) != ""
	// A job joins the lane and its lock's wait list together, and it does not compete for a lock before it is due.
	if isolate && (!needsLock || until <= q.at) {
		op.Past.Isolation = journal.Alone
	}
	if until > q.at {
		if op.Until = q.timeOf(until); until == a.Snoozed {
			op.Past.Scope = journal.OfKey
		}
	} else if op.Past == b.Past {
		return false
	}
	q.popMessage(s, m)
	q.decideOn(m, op)
	if needsLock && until <= q.at {
		q.locks.keepPlace(s, m)
	}
	q.refresh(s)
	return true
}

// noteStart records that job seq has started at the agent incarnation boot with the given degree of isolation. A job
// that runs alone completes the current drain, and begins an isolation period unless one is under way.
func (i *isolation) noteStart(seq uint64, degree journal.Isolation, boot string) {
	if degree == journal.Shared {
		i.sharedStarts++
		return
	}
	i.sharedStarts = 0
	i.lanes[degree].Serve(fairshare.One)
	if degree == journal.Alone {
		i.alone[seq], i.draining = i.clock.at, ""
		delete(i.drains, boot)
		i.beginPeriod()
	}
}

// noteAloneEnded records that job seq, which ran alone, has freed its slot. It ends the isolation period if the period
// has lasted long enough, or no other job waits to run alone.
func (i *isolation) noteAloneEnded(seq uint64) {
	delete(i.alone, seq)
	if i.periodStart != 0 && i.crashedAt == 0 && (i.clock.at.Sub(i.periodStart) >= isolationPeriod || i.jobs.CountOf(jobs.Ready, journal.Alone) == 0) {
		i.endPeriod()
	}
}

func (i *isolation) beginPeriod() {
	if i.periodStart == 0 {
		i.periodStart = i.clock.at
	}
}

// endPeriod ends the current isolation period, and starts a cooldown in which ordinary jobs have the workers. After a
// crash, it extends the cooldown so that crashing jobs take no more worker time than one tenant's equal share.
func (i *isolation) endPeriod() {
	var took time.Duration
	if i.periodStart != 0 {
		took = min(i.clock.at.Sub(i.periodStart), maxCooldown)
	}
	cooldown := min(max(cooldownFactor*took, minCooldown), maxCooldown)
	if i.crashedAt != 0 { // the cap keeps the cooldown from outlasting the quarantine
		others := (i.sched.waiting()+1)*i.maxAlone()/max(i.jobs.Holders(), 1) - 1
		cooldown = max(cooldown, min(time.Duration(others)*took, crashRetention/2))
	}
	i.periodStart, i.crashedAt, i.cooldownEnd = 0, 0, i.clock.at.Add(cooldown)
}

// considerDrain asks the agent incarnation boot to empty one of its workers, if the next job must run alone and no
// drain is under way. Call it when that agent has requested jobs without having an idle worker. An agent is skipped
// while all the jobs that blocked its last drain are still running.
func (q *Queue) considerDrain(boot string) {
	i := &q.isolation
	if i.draining != "" || q.laneTurn(journal.Alone) == nil || !q.isolation.mayIsolate() {
		return
	}
	d := i.drains[boot]
	if d == nil {
		d = &drain{}
		i.drains[boot] = d
	}
	if d.blockers == 0 {
		i.draining, d.since = boot, q.at
		q.isolation.beginPeriod()
	}
}

// Advise returns what the agent incarnation boot should do about waiting jobs that need isolation: nothing, ask again
// when a worker can accept them, or drain a worker.
func (q *Queue) Advise(now time.Time, boot string) Advice {
	q.advance(now)
	switch {
	case q.paused || countIsolatedReady(&q.jobs.Counts) == 0:
		return NoAdvice
	case boot == q.isolation.draining && q.laneTurn(journal.Alone) != nil:
		return Drain
	}
	return AskAgain
}

// tick does the periodic work of isolation, and must be called once a second. It ends a drain that is no longer needed
// or has timed out. After a timeout, the agent is not asked again until one of the blocking jobs has ended, so a hung
// job idles its worker only once. heard has an entry for each live agent incarnation.
func (i *isolation) tick(heard map[string]time.Time) {
	maps.DeleteFunc(i.alone, func(_ uint64, since journal.Instant) bool { return i.clock.at.Sub(since) >= aloneCountedFor })
	for boot, d := range i.drains { // order does not matter: the entries are independent
		if _, alive := heard[boot]; !alive {
			delete(i.drains, boot)
		} else if d.blockers > 0 && i.countHeldSince(boot, d.since) < d.blockers {
			d.blockers = 0
		}
	}
	if i.crashedAt != 0 && i.clock.at.Sub(i.crashedAt) >= restartTimeout {
		i.endPeriod()
	}
	_, _, waits := i.lanes[journal.Alone].Next()
	switch d := i.drains[i.draining]; {
	case i.draining == "":
	case d == nil || !waits:
		i.draining, i.periodStart = "", 0
	case i.clock.at.Sub(d.since) >= d.timeout():
		d.failures++
		d.blockers = i.countHeldSince(i.draining, d.since)
		i.abandonDrain()
	}
}

// abandonDrain ends the current drain, if there is one. The drain has used a worker's time, so a cooldown for ordinary
// jobs follows.
func (i *isolation) abandonDrain() {
	if i.draining != "" {
		i.draining = ""
		i.endPeriod()
	}
}

// countHeldSince counts the running jobs of the agent incarnation boot that started at or before since.
func (i *isolation) countHeldSince(boot string, since journal.Instant) (n int) {
	for seq := range i.jobs.HeldBy(boot) {
		if i.jobs.Get(seq).Since <= since {
			n++
		}
	}
	return n
}
