package queue

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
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

// isolation schedules the jobs that are suspected of crashing workers. Only some workers can accept such a job, for
// example idle ones. These jobs therefore wait in separate queues, called lanes, so that they never block the requests
// of other workers. Tenants take turns within each lane.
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

// drain records the leader's latest request to an agent to empty one of its workers, so that a job that is suspected of
// crashing workers can run there alone. The record is deleted when the agent starts such a job.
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

// refreshLanes updates a share's membership of the lanes. A share is one tenant's jobs at one priority level, and a
// lane is the queue for one degree of crash isolation. The share joins each lane in which it has a job that can start,
// and leaves the other lanes.
func (i *isolation) refreshLanes(s *share) {
	for _, degree := range isolationDegrees {
		seq := s.jobs.FirstReady(degree, s.required)
		in := seq != 0
		if in {
			i.lanes[degree].Wake(s.level, s.key, seq)
		} else if s.inLane[degree] {
			i.lanes[degree].Sleep(s.level, s.key)
		}
		s.inLane[degree] = in
	}
}

// laneTurn decides whether a job that needs the given degree of crash isolation should start before the ordinary jobs.
// It returns that job's share (its tenant's jobs at its priority level), or nil if no such job should start.
//
// Ordinary jobs of a higher priority go first, until the queue's starvation_guard setting gives the isolated job a
// turn. While ordinary jobs wait, a job that needs a worker to itself starts only if mayIsolate allows it.
func (q *Queue) laneTurn(degree journal.Isolation) *share {
	if q.jobs.CountOf(jobs.Ready, degree) == 0 {
		return nil
	}
	i := &q.isolation
	lane := i.lanes[degree]
	if required := q.requiredByQueue(); required != holds.NotExempt && required != holds.FromAll {
		lane = q.resumes.lane(required, degree) // no worker may be drained for a job that cannot start
	}
	level, key, ok := lane.Next()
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

// mayIsolate reports whether one more worker can be taken away from ordinary jobs, to run a job that is suspected of
// crashing workers by itself.
func (i *isolation) mayIsolate() bool {
	return i.crashedAt == 0 && i.cooldownEnd <= i.clock.at && len(i.alone) < i.maxAlone()
}

// maxAlone returns how many jobs are allowed to have a worker to themselves at the same time, while ordinary jobs are
// waiting.
func (i *isolation) maxAlone() int { return max(i.jobs.Holders()/agentsPerLane, 1) }

// peekIsolated finds the next job that needs crash isolation and that the requesting worker can accept. It returns the
// job's share (its tenant's jobs at its priority level), its message and its degree of isolation. The share is nil if
// there is no such job. The message is nil if it has to be read first. Any job that the search finds unfit to start is
// finished or postponed.
func (q *Queue) peekIsolated(accepts Accepts) (*share, *Message, journal.Isolation) {
	for n := 0; n < len(isolationDegrees); n++ {
		degree := isolationDegrees[n]
		s := q.laneTurn(degree)
		if s == nil || !accepts.Allows(degree) || q.hasOverdueTimersAt(s.level) {
			continue
		}
		seq := s.jobs.FirstReady(degree, s.required)
		m := q.rereads.get(seq)
		if m == nil {
			q.rereads.needed[degree] = seq
			return s, nil, degree
		}
		if q.admit(m) && !q.postpone(s, m) {
			return s, m, degree
		}
		n = -1 // the lanes have changed, so start over
	}
	return nil, nil, journal.Shared
}

// postpone sets aside the job whose turn has come if that job must not start yet, and reports whether it did. The job
// moves to the job table, and uses no attempt. A job is postponed in four cases:
//
//   - Its tenant is quarantined for crashing workers, and the job is not yet marked to run alone.
//   - It is not due yet.
//   - It has paused for a step that still has no room.
//   - Its tenant is snoozed, and the queue cannot skip that tenant because it does not track tenants separately.
func (q *Queue) postpone(s *share, m *Message) bool {
	var forStorage journal.Instant
	b := q.state.Back[m.Seq]
	if q.awaitsRoom(&b) {
		forStorage = q.at.Add(roomPause)
	}
	if m.Delay == 0 && forStorage == 0 && (len(q.state.Ledger.Tenants) == 0 || q.keyed && !s.tenant.quarantined) {
		return false
	}
	a := q.accounts.get(q.keyOf(s, m.Line))
	op := journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Attempt: b.Attempt, Why: b.Why, Past: b.Past, Plain: m.ID == ""}
	op.At = m.expiry()
	// If tenants are not tracked separately, only this bound keeps the whole backlog from moving to the job table.
	isolate := q.accounts.isQuarantined(&a) && (q.keyed || s.jobs.CountOf(jobs.Ready, journal.Alone) < maxRereadsPerShare)
	until, needsLock := max(a.Snoozed, m.dueAt(&q.clock), forStorage), q.locks.neededLock(m) != ""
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

// noteStart records that a job has started with the given degree of crash isolation. boot is the id of the agent
// process that received the job.
//
// If the job runs alone on its worker, the pending request to empty a worker is complete. An isolation period (a time
// in which a worker is reserved for such jobs) then begins, unless one is already under way.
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

// noteAloneEnded records that a job that had a worker to itself has freed its slot. It also ends the isolation period
// (the time in which a worker is reserved for such jobs) if that period has lasted long enough, or if no other job
// waits to run alone.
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

// endPeriod ends the current isolation period, the time in which a worker is reserved for jobs that must run alone. A
// cooldown follows, in which no job starts alone while ordinary jobs are waiting. If the worker crashed, the cooldown
// is extended, so that crashing jobs use no more worker time than one tenant would get under an equal split.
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

// considerDrain asks an agent to drain (empty) one of its workers, if the next job must run alone and no other drain is
// under way. Call it when the agent has requested jobs but has no idle worker. boot is the id of the agent's process.
//
// If the agent's last drain timed out, the agent is not asked again until one of the jobs that blocked that drain has
// ended.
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

// Advise returns what an agent should do about waiting jobs that need crash isolation: nothing, ask again when a worker
// can accept them, or empty a worker for them. boot is the id of the agent's process.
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

// tick does the periodic work of crash isolation, and must be called once a second. The keys of the "heard" map are the
// ids of the live agent processes.
//
// It ends a drain (a request to an agent to empty one worker) that is no longer needed or has timed out. After a
// timeout, that agent is not asked again until one of the jobs that blocked the drain has ended. A hung job therefore
// idles its worker only once.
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

// abandonDrain withdraws the current request to an agent to empty a worker, if there is one. The worker has already
// lost time to that request, so a cooldown follows in which ordinary jobs go before jobs that must run alone.
func (i *isolation) abandonDrain() {
	if i.draining != "" {
		i.draining = ""
		i.endPeriod()
	}
}

// countHeldSince counts the jobs that are running on one agent and started at or before the given time. boot is the id
// of the agent's process.
func (i *isolation) countHeldSince(boot string, since journal.Instant) (n int) {
	for seq := range i.jobs.HeldBy(boot) {
		if i.jobs.Get(seq).Since <= since {
			n++
		}
	}
	return n
}
