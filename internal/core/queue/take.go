package queue

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// Taken is a job that was handed out to an agent, with the details of this attempt.
type Taken struct {
	*Message
	Level       int
	Key         string
	Attempt     int
	MaxAttempts int // the number of the last allowed attempt; 0 means no limit
	Excused     int // earlier attempts that do not count towards max_attempts
	Losses      int
	Snoozes     int
	TimeLimit   time.Duration     // the time limit of this attempt; 0 means none
	Isolation   journal.Isolation // an isolated job is the only job in its answer
}

// Take hands out up to n jobs to an agent. The "to" argument identifies the agent and its request. The fence argument
// is the fencing token of the single active consumer, or 0.
//
// Take returns fewer than n jobs in three cases:
//
//   - No more jobs can start.
//   - It has handed out a job that needs crash isolation.
//   - The next message has not been read yet. [Queue.Reads] then returns the read that is needed.
func (q *Queue) Take(now time.Time, to journal.Delivery, fence uint64, n int) (taken []Taken) {
	t := Taker{Delivery: to, Fence: fence}
	for len(taken) < n {
		got, ok := q.Next(now, &t)
		if !ok {
			break
		}
		if taken = append(taken, got); got.Isolation != journal.Shared {
			break
		}
	}
	return taken
}

// Next hands out one job for the given request. It returns false if no job can start for that request, or if the next
// message is still being read. [Queue.HasWorkFor] tells those two cases apart. If the job needs crash isolation, the
// caller must not add further jobs to the same answer.
func (q *Queue) Next(now time.Time, t *Taker) (Taken, bool) {
	q.advance(now)
	if q.isolation.crashedAt != 0 && t.Accepts == AcceptsAlone {
		q.isolation.endPeriod()
	}
	if !q.hasCapacity() {
		return Taken{}, false
	}
	if _, heard := q.lastHeard[t.Boot]; !heard && !slices.ContainsFunc(q.silent, func(s silentAgent) bool { return s.boot == t.Boot }) { // the agent timed out while its request waited, so start tracking it again
		q.lastHeard[t.Boot] = now
	}
	q.spare.lifted = t.Standby
	s, m, degree := q.choose(t.Accepts)
	if m == nil && q.hasOverdueTimers() {
		q.fireTimers()
		s, m, degree = q.choose(t.Accepts)
	}
	q.spare.lifted = false
	if t.Accepts != AcceptsAlone {
		q.considerDrain(t.Boot)
	}
	if m == nil || q.backlog.AwaitsListing(s.level) {
		return Taken{}, false
	}
	t.Accepts = AcceptsShared
	if required := q.requiredByQueue(); required != holds.NotExempt {
		q.resumes.lane(required, degree).Serve(q.weightOf(m, s.tenant))
	}
	q.isolation.noteStart(m.Seq, degree, t.Boot)
	return q.start(s, m, t), true
}

// choose finds the next job to start. It returns the job's share (its tenant's jobs at its priority level), its
// message, and its degree of crash isolation. The "accepts" argument says which isolated jobs the worker can run. Any
// job that the search finds unfit to start is finished, blocked or postponed.
//
// The share is nil if no job can start. The message is nil if it has not been read yet, or if the search has reached
// its limit of work for one call.
func (q *Queue) choose(accepts Accepts) (*share, *Message, journal.Isolation) {
	q.reviewSpare()
	if required := q.requiredByQueue(); required != holds.NotExempt {
		return q.chooseResumed(required, accepts)
	}
	for steps := 0; ; {
		q.refreshLockOffers()
		s, m, degree := q.peekIsolated(accepts)
		if s == nil {
			s, m = q.peek()
		}
		if s == nil {
			s, m, degree = q.peekIsolated(accepts) // the isolated jobs may have yielded to ordinary jobs that could not start after all
		}
		if s == nil {
			if !q.resumeScan() {
				return q.locks.firstScanning(), nil, journal.Shared // the scan may still find a job that can start
			}
			continue
		}
		if steps == maxPerStep {
			q.effects.Resume = true
			return s, nil, degree
		}
		switch q.screen(s, m, degree) {
		case passed:
			return s, m, degree
		case rescheduled:
			steps++
		case setAside: // that is cheap, and the read-ahead window bounds it
		}
	}
}

// screening is the result of Queue.screen.
type screening uint8

const (
	passed      screening = iota // the job may start, or its message has yet to be read
	setAside                     // the job waits for its lock or its kind
	rescheduled                  // something else has changed, so another job may be next
)

// screen applies the reasons to wait that show only when a job's turn has come. m is nil if it has not been read.
func (q *Queue) screen(s *share, m *Message, degree journal.Isolation) screening {
	if q.applyReload(s.tenant) { // the tenant's new limits may hold it back
		return rescheduled
	}
	if m == nil {
		return passed
	}
	isDue := m.dueAt(&q.clock) <= q.at
	if isDue && q.stopIfPaused(s, m) {
		return setAside
	}
	if degree == journal.Alone && q.recallIfBlocked(s, m) {
		return rescheduled
	}
	if degree == journal.Shared && q.locks.neededLock(m) != "" {
		if q.recallInherited(s) {
			return rescheduled
		}
		if isDue && q.locks.block(s, m) {
			q.refresh(s)
			return setAside
		}
	}
	if q.postpone(s, m) {
		return rescheduled
	}
	if s.tenant.busy && !s.startsSlowly && q.slowStarts(s) == 0 { // the job of another kind that came first has not started
		q.reviewSpare()
		return rescheduled
	}
	return passed
}

// start hands out the job whose turn has come, in answer to the given request. It records the delivery for the journal,
// and charges the job to the fair-share accounting, the rate limits and the cost budgets.
func (q *Queue) start(s *share, m *Message, to *Taker) Taken {
	b, cost := q.state.Back[m.Seq], m.DeclaredCost()
	got := Taken{
		Message: m, Level: s.level, Key: q.keyOf(s, m.Line), Attempt: b.Attempt + 1, Losses: int(b.Past.Losses),
		MaxAttempts: AttemptLimit(q.def.Retry.MaxAttempts, int(b.Past.Excused)), Excused: int(b.Past.Excused),
		Snoozes: int(b.Past.Snoozes), TimeLimit: cmp.Or(m.Timeout, q.def.Timeout), Isolation: b.Past.Isolation,
	}
	exemption := jobs.ExemptionOf(b.Past)
	if exemption >= holds.FromBudgets || b.Past.Payment != journal.Unpaid {
		cost = 0
	}
	if b.Past.Pause.Protects() { // an agent would not deliver a job after its TTL
		got.Message = new(*m)
		got.Expires = time.Time{}
	}
	age := max(q.at.Sub(journal.InstantOf(m.Stored)), 0)
	wait := age
	if b.From.Boot != "" || b.Line != "" && m.Delay > 0 {
		wait = q.at.Sub(q.jobs.Get(m.Seq).Since)
	}
	q.usage.start(q.at, &got, wait, age, b.Past.Pause != 0)
	q.completeHandover(s)
	q.noteSpareTenant(s.key)
	s.tenant.spare.NoteStart(q.slots())
	q.noteKind(s, m.Seq, m.Kind)

	weight := fairshare.Free                                                               // without fair sharing, jobs start in order of arrival
	if q.def.FairShare.Enabled && (exemption != holds.FromRates || !q.sched.isByTurns()) { // an interrupted job has had its turn
		weight = q.weightOf(m, s.tenant)
	}
	ticket := q.sched.start(q.elapsed(), s, weight, cost)
	q.popMessage(s, m)
	q.decideOn(m, journal.Op{
		Kind: journal.Out, Seq: m.Seq, Line: m.Line, Delivery: to.Delivery, Attempt: got.Attempt, Fence: to.Fence, Plain: m.ID == "",
		Terms: journal.Terms{Started: q.at, Timeout: got.TimeLimit, Surcharge: m.DeclaredCost() - 1}, At: m.expiry(), Lock: q.locks.nameToHold(m),
	})
	q.locks.noteStart(s, q.sched.waitingIn(s.level))
	if q.def.FairShare.Enabled {
		q.jobs.Get(m.Seq).Ticket = ticket
	}
	if b.From.Boot != "" {
		q.previousAttempts[m.Seq] = b
	}
	if exemption != holds.FromRates {
		q.accounts.chargeStart(s.tenant, m.Seq, cost)
	}
	if b.Past.Pause == journal.ForBudget {
		q.prepayStep(m.Seq, to.Delivery)
	}
	atShare := b.From.Boot == "" && q.noteNewStart(s)
	if q.updateCapped(s.tenant) || atShare || q.accounts.isThrottled(s.tenant) {
		q.refreshTenant(s.tenant)
	} else {
		q.refresh(s)
	}
	q.sched.yield(s)
	q.resumeScan()
	return got
}

// Tight reports whether a waiting job might be held back by an in-flight limit, kept slots, crash isolation or a lock. If
// so, the end of a running job might allow another job to start.
func (q *Queue) Tight() bool {
	set := q.queueHolds(q.def.Levels - 1)
	needsSlot := q.cappedTenants > 0 || q.KeepsSlots() || set&holds.CountingSlots != 0
	return needsSlot || set.Has(holds.JournalFull) || countIsolatedReady(&q.jobs.Counts) > 0 || q.locks.table.Contending() > 0
}

// HasWork reports whether a request from an idle worker would get a job now, or as soon as the next message has been
// read.
func (q *Queue) HasWork(now time.Time) bool { return q.HasWorkFor(now, AcceptsAlone) }

// HasWorkFor reports whether a request would get a job now, or as soon as the next message has been read. accepts says
// which isolated jobs the requesting worker can run.
func (q *Queue) HasWorkFor(now time.Time, accepts Accepts) bool {
	q.advance(now)
	if !q.hasCapacity() {
		return false
	}
	if q.hasOverdueTimers() || q.HasUpperListing() { // the lower levels may have work
		return true
	}
	s, _, _ := q.choose(accepts)
	return s != nil
}

// peek finds the next job among those that need no crash isolation. It returns the share (one tenant's jobs at one
// priority level) whose turn it is, and that share's next message. Any message that the search finds unfit to start is
// marked as finished.
//
// The share is nil if none has work. The message is nil if it is not available yet. The share then keeps its turn, so a
// slow read cannot cost a tenant its place.
func (q *Queue) peek() (*share, *Message) {
	for steps := 0; ; steps++ {
		q.refreshLockOffers()
		level, ok := q.nextLevel()
		if !ok || q.hasOverdueTimersAt(level) || q.backlog.AwaitsListing(level) {
			return nil, nil
		}
		s := q.nextShare(level)
		m, l := q.firstMessage(s)
		if steps == maxPerStep {
			q.effects.Resume = true
			return s, nil
		}
		if m != nil && !q.admit(m) {
			continue
		}
		switch {
		case m != nil && q.sourceVerdict(m) == sources.InDoubt:
			return s, nil // the message may be a repeat; the share keeps its turn, as during a read
		case m != nil && m.Seq != s.order:
			q.refresh(s) // the message has been read, so the share's exact order is now known
		case m != nil:
			return s, m
		case l != nil && s.order <= l.Seen():
			q.refresh(s) // reads of the level have advanced, and the jobs that they found may come first
		case l != nil:
			q.backlog.ReadNow(l)
			return s, nil
		case s.toReread() != 0:
			q.rereads.needed[journal.Shared] = s.toReread()
			return s, nil
		default:
			q.refresh(s) // the scheduler's view of the share was outdated
		}
	}
}

// popMessage removes the message whose turn has come from the backlog. It does nothing for a job that has already left
// the backlog, such as a retry.
func (q *Queue) popMessage(s *share, m *Message) {
	if s.jobs.Count(jobs.Ready) > 0 && q.jobs.IsReady(m.Seq) {
		return
	}
	if s.locks != nil && q.locks.table.IsBlocked(m.Seq) { // a blocked job has already left the read-ahead window
		q.uncountWaiting(q.lineOf(m.Line), m)
		return
	}
	l := s.firstLine()
	q.backlog.Pop(l)
	q.uncountWaiting(l, m)
}

// weightOf returns the fair-share weight for starting m: the weight that is configured for its tenant, or else the
// message's own weight, or else 1.
func (q *Queue) weightOf(m *Message, t *tenant) fairshare.Weight {
	if w, ok := q.configuredWeight(t); ok {
		return w
	}
	if m.Weight > 0 {
		return m.Weight
	}
	return fairshare.One
}

// configuredWeight returns the tenant's weight from an operator's override, from the definition or from its plan, in
// that order. It returns false if none of them sets a weight.
func (q *Queue) configuredWeight(t *tenant) (fairshare.Weight, bool) {
	if w, ok := q.weights[t.key]; ok {
		return w, true
	}
	if w, ok := q.def.FairShare.Weights[t.key]; ok {
		return w, true
	}
	return t.plan.Weight, t.plan.Weight > 0
}
