package queue

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/priority"
)

// A job that runs alone costs a whole worker. These bound that cost while other jobs wait.
const (
	// One job runs alone for every agentsPerLane agents that have jobs, and at least one. A job stops counting after aloneCountedFor, so that
	// one that hangs does not block the others for ever.
	agentsPerLane   = 4
	aloneCountedFor = time.Minute
	// A stint of draining and running alone ends with the first job that ends after isolationPeriod. After a crash it ends when the worker is
	// back, or after restartTimeout. Other jobs then have the workers at least cooldownFactor times as long, within bounds.
	isolationPeriod = 5 * time.Second
	restartTimeout  = 10 * time.Second
	cooldownFactor  = 2
	minCooldown     = time.Second
	maxCooldown     = 10 * time.Minute
	// An agent has firstDrainTimeout to drain a session, and twice as long after each failure, up to maxDoublings times.
	firstDrainTimeout = 15 * time.Second
	maxDoublings      = 12
)

// isolationDegrees lists the degrees that need a fitting session, the strictest first: an empty session is the rarer one.
var isolationDegrees = [...]journal.Isolation{journal.Alone, journal.Suspect}

// isolation schedules the jobs that only some sessions can take. They wait in lanes of their own, in which tenants take turns, so that
// they never block a take that cannot have them.
type isolation struct {
	clock *clock
	jobs  *jobs.Table
	sched *scheduler // the queue replaces it; see reset

	lanes        [journal.Alone + 1]*priority.Queue // by degree; none for Shared
	alone        map[uint64]journal.Instant         // jobs that run alone, and since when
	sharedStarts int                                // starts since the last isolated one, for the starvation guard

	crashStats    crashStats      // of the whole queue
	lastEarlyPick journal.Instant // when the last prime suspect was chosen

	periodStart journal.Instant // when the current one began; 0: there is none
	crashedAt   journal.Instant // when its worker crashed, until that is back; else 0
	cooldownEnd journal.Instant // when the rest ends

	draining string            // the run of an agent that is asked to drain a session; "": none
	drains   map[string]*drain // by run
}

// drain is the latest request to a run of an agent, unless that has succeeded.
type drain struct {
	since    journal.Instant
	failures int
	blockers int // jobs that outlasted it
}

func (d *drain) timeout() time.Duration { return firstDrainTimeout << min(d.failures, maxDoublings) }

// reset empties the lanes, for a new scheduler.
func (i *isolation) reset(levels int, sched *scheduler) {
	i.sched = sched
	for _, degree := range isolationDegrees {
		i.lanes[degree] = priority.New(levels, 0)
	}
	if i.alone == nil {
		i.alone, i.drains = map[uint64]journal.Instant{}, map[string]*drain{}
	}
}

func countIsolatedReady(c *jobs.Counts) int {
	return c.Count(jobs.Ready) - c.CountOf(jobs.Ready, journal.Shared)
}

func countRunningAlone(c *jobs.Counts) int {
	return c.CountOf(jobs.Running, journal.Alone) + c.CountOf(jobs.Revoking, journal.Alone)
}

// refreshLanes tells the lanes whether a share has isolated jobs that may start. open says that no limit holds the share.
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

// laneTurn returns the share whose isolated job of a degree goes before all shared jobs; nil if there is none.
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

// mayIsolate reports whether one more worker may be taken from other jobs.
func (i *isolation) mayIsolate() bool {
	return i.crashedAt == 0 && i.cooldownEnd <= i.clock.at && len(i.alone) < i.maxAlone()
}

// maxAlone returns how many jobs may run alone at a time while others wait.
func (i *isolation) maxAlone() int { return max(i.jobs.Holders()/agentsPerLane, 1) }

// peekIsolated is peek for the lanes.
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
		n = -1 // the lanes have changed
	}
	return nil, nil, journal.Shared
}

// postpone sets aside the next message of a share if it must not start as it is: it needs more isolation than it has, it is not due, or
// its key is snoozed in a queue that may not skip tenants. That is no attempt.
func (q *Queue) postpone(s *share, m *Message) bool {
	if m.Delay == 0 && (len(q.state.Ledger.Tenants) == 0 || q.keyed && !s.tenant.quarantined) {
		return false
	}
	a, b := q.accounts.get(q.keyOf(s, m.Line)), q.state.Back[m.Seq]
	op := journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Attempt: b.Attempt, Why: b.Why, Past: b.Past, Plain: m.ID == ""}
	op.At = m.expiry()
	// Where tenants are not told apart, nothing else keeps a whole backlog from being set aside.
	isolate := q.accounts.isQuarantined(&a) && (q.keyed || s.jobs.CountOf(jobs.Ready, journal.Alone) < maxRereadsPerShare)
	until, needsLock := max(a.Snoozed, m.dueAt(&q.clock)), q.locks.neededLock(m) != ""
	// A job enters the lane together with its lock's line, and it does not compete for a lock before it is due.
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

// noteStart counts a start of any degree at a run of an agent.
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

// noteAloneEnded notes the end of a delivery that ran alone.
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

// endPeriod gives other jobs their time. Crashes take no more of the workers than one tenant's equal share.
func (i *isolation) endPeriod() {
	var took time.Duration
	if i.periodStart != 0 {
		took = min(i.clock.at.Sub(i.periodStart), maxCooldown)
	}
	cooldown := min(max(cooldownFactor*took, minCooldown), maxCooldown)
	if i.crashedAt != 0 { // a longer rest would outlast the quarantine
		others := (i.sched.waiting()+1)*i.maxAlone()/max(i.jobs.Holders(), 1) - 1
		cooldown = max(cooldown, min(time.Duration(others)*took, crashRetention/2))
	}
	i.periodStart, i.crashedAt, i.cooldownEnd = 0, 0, i.clock.at.Add(cooldown)
}

// considerDrain chooses a run of an agent to drain a session, if it has just asked for work and could not take the job whose turn it is.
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

// Advise returns what a run of an agent should do about isolated jobs that wait.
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

// tick runs once a second. It ends a drain that is of no use or takes too long. That agent is not asked again until one of
// the jobs that were in the way has ended, so a hung job idles its worker only once.
func (i *isolation) tick(heard map[string]time.Time) {
	maps.DeleteFunc(i.alone, func(_ uint64, since journal.Instant) bool { return i.clock.at.Sub(since) >= aloneCountedFor })
	for boot, d := range i.drains { // each by itself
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

// abandonDrain ends the current drain, if there is one. It has cost a worker's time, so other jobs get theirs.
func (i *isolation) abandonDrain() {
	if i.draining != "" {
		i.draining = ""
		i.endPeriod()
	}
}

// countHeldSince counts the jobs that a run of an agent has had since a time or longer.
func (i *isolation) countHeldSince(boot string, since journal.Instant) (n int) {
	for seq := range i.jobs.HeldBy(boot) {
		if i.jobs.Get(seq).Since <= since {
			n++
		}
	}
	return n
}
