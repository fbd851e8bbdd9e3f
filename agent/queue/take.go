package queue

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/fairshare"
)

// Taken is a message that was handed out.
type Taken struct {
	*Message
	Level       int
	Key         string
	Attempt     int
	MaxAttempts int // 0: no limit
	Excused     int // of its attempts so far
	Losses      int
	Snoozes     int
	TimeLimit   time.Duration     // of this attempt; 0: none
	Isolation   journal.Isolation // an isolated job is the only one of its take
}

// Take hands out up to n messages. It gives fewer when there are no more, or when the next one is still being read: then
// [Queue.Reads] has something to read.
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

// Next hands out one message. It returns false when there is none for this taker, or when the next one is still being read; see
// [Queue.HasWorkFor]. The take must end after an isolated job.
func (q *Queue) Next(now time.Time, t *Taker) (Taken, bool) {
	q.advance(now)
	if q.isolation.crashedAt != 0 && t.Accepts == AcceptsAlone {
		q.isolation.endPeriod()
	}
	if q.paused || !q.hasCapacity() {
		return Taken{}, false
	}
	if _, heard := q.lastHeard[t.Boot]; !heard && !slices.ContainsFunc(q.silent, func(s silentAgent) bool { return s.boot == t.Boot }) { // it was given up while its take waited
		q.lastHeard[t.Boot] = now
	}
	s, m, degree := q.choose(t.Accepts)
	if m == nil && q.hasOverdueTimers() {
		q.fireTimers()
		s, m, degree = q.choose(t.Accepts)
	}
	if t.Accepts != AcceptsAlone {
		q.considerDrain(t.Boot)
	}
	if m == nil {
		return Taken{}, false
	}
	t.Accepts = AcceptsShared
	q.isolation.noteStart(m.Seq, degree, t.Boot)
	return q.start(s, m, t), true
}

// choose returns the share whose turn it is, its message if that was read, and the message's isolation.
func (q *Queue) choose(accepts Accepts) (*share, *Message, journal.Isolation) {
	for steps := 0; ; steps++ {
		q.refreshLockOffers()
		s, m, degree := q.peekIsolated(accepts)
		if s == nil {
			s, m = q.peek()
		}
		if s == nil {
			s, m, degree = q.peekIsolated(accepts) // they may have yielded to work that was not there
		}
		switch {
		case s == nil && q.resumeScan():
			steps--
		case s == nil:
			return q.locks.firstScanning(), nil, journal.Shared // it may find a job that can start
		case steps == maxPerStep:
			q.effects.Resume = true
			return s, nil, degree
		case q.applyReload(s.tenant): // its new limits may hold it back
		case m != nil && degree == journal.Alone && q.recallIfBlocked(s, m):
		case m == nil || degree != journal.Shared:
			return s, m, degree
		case q.locks.neededLock(m) != "" && q.recallInherited(s):
		case m.dueAt(&q.clock) <= q.at && q.locks.block(s, m):
			q.refresh(s)
			steps-- // this is cheap, and the window bounds it
		case !q.postpone(s, m):
			return s, m, degree
		}
	}
}

// start hands out the next message of a share, and charges for it.
func (q *Queue) start(s *share, m *Message, to *Taker) Taken {
	b, cost := q.state.Back[m.Seq], m.DeclaredCost()
	got := Taken{
		Message: m, Level: s.level, Key: q.keyOf(s, m.Line), Attempt: b.Attempt + 1, Losses: int(b.Past.Losses),
		MaxAttempts: AttemptLimit(q.def.Retry.MaxAttempts, int(b.Past.Excused)), Excused: int(b.Past.Excused),
		Snoozes: int(b.Past.Snoozes), TimeLimit: cmp.Or(m.Timeout, q.def.Timeout), Isolation: b.Past.Isolation,
	}
	age := max(q.at.Sub(journal.InstantOf(m.Stored)), 0)
	wait := age
	if b.From.Boot != "" || b.Line != "" && m.Delay > 0 {
		wait = q.at.Sub(q.jobs.Get(m.Seq).Since)
	}
	q.usage.start(q.at, &got, wait, age)

	weight := fairshare.Free // in the order of arrival
	if q.def.FairShare.Enabled {
		weight = q.weightOf(m, s.tenant)
	}
	ticket := q.sched.start(q.elapsed(), s, weight, cost)
	q.popMessage(s, m)
	q.decideOn(m, journal.Op{
		Kind: journal.Out, Seq: m.Seq, Line: m.Line, Delivery: to.Delivery, Attempt: got.Attempt, Fence: to.Fence, Plain: m.ID == "",
		Terms: journal.Terms{Started: q.at, Timeout: got.TimeLimit, Surcharge: cost - 1}, At: m.expiry(), Lock: q.locks.nameToHold(m),
	})
	q.locks.noteStart(s, q.sched.waitingIn(s.level))
	if ticket != (fairshare.Ticket{}) {
		q.jobs.Get(m.Seq).Ticket = ticket
	}
	if b.From.Boot != "" {
		q.previousAttempts[m.Seq] = b
	}
	q.accounts.chargeStart(s.tenant, m.Seq, cost)
	if q.updateCapped(s.tenant) || q.accounts.isThrottled(s.tenant) {
		q.refreshTenant(s.tenant)
	} else {
		q.refresh(s)
	}
	q.sched.yield(s)
	q.resumeScan()
	return got
}

// hasCapacity reports whether the queue's limits allow one more message in flight.
func (q *Queue) hasCapacity() bool { return !q.isAtInFlightLimit() && !q.accounts.isQueueThrottled() }

// isAtInFlightLimit reports whether as many messages are in flight as may be.
func (q *Queue) isAtInFlightLimit() bool {
	most := q.def.Limits.InFlight
	if q.def.SingleActiveConsumer {
		most = 1
	}
	return most > 0 && q.jobs.InFlight() >= most
}

// Tight reports whether a limit on messages in flight may hold something back, so that a settlement makes room for it.
func (q *Queue) Tight() bool {
	return q.cappedTenants > 0 || q.isAtInFlightLimit() || q.onlyHeadroomLeft(q.def.Levels-1) || countIsolatedReady(&q.jobs.Counts) > 0 || q.locks.table.Blocked() > 0
}

// HasWork reports whether a take would find something now, or soon, when it was read.
func (q *Queue) HasWork(now time.Time) bool { return q.HasWorkFor(now, AcceptsAlone) }

// HasWorkFor is HasWork for a take that may not accept all isolated jobs.
func (q *Queue) HasWorkFor(now time.Time, accepts Accepts) bool {
	q.advance(now)
	if q.paused || !q.hasCapacity() {
		return false
	}
	if q.hasOverdueTimers() {
		return true
	}
	s, _, _ := q.choose(accepts)
	return s != nil
}

// peek returns the share whose turn it is, and its message if that was read. Messages that must not start are finished on the way.
func (q *Queue) peek() (*share, *Message) {
	for steps := 0; ; steps++ {
		q.refreshLockOffers()
		level, ok := q.nextLevel()
		if !ok || q.hasOverdueTimersAt(level) {
			return nil, nil
		}
		s := q.shares[shareKey{level, q.sched.next(q.elapsed(), level)}]
		m, l := q.firstMessage(s)
		switch {
		case steps == maxPerStep:
			q.effects.Resume = true
			return s, nil
		case m != nil && !q.admit(m):
		case m != nil && q.sourceVerdict(m) == sources.InDoubt:
			return s, nil // it keeps its turn, as while it is being read
		case m != nil && m.Seq != s.order:
			q.refresh(s) // now it is known where it stands among the others
		case m != nil:
			return s, m
		case l != nil && s.order <= l.Seen():
			q.refresh(s) // its level was read on meanwhile, and what that brought comes first
		case l != nil:
			q.backlog.Need(l)
			return s, nil
		case s.toReread() != 0:
			q.rereads.needed[journal.Shared] = s.toReread()
			return s, nil
		default:
			q.refresh(s) // it was believed to have something
		}
	}
}

// popMessage takes the first message of a share out of the window, unless it came back.
func (q *Queue) popMessage(s *share, m *Message) {
	if s.jobs.Count(jobs.Ready) > 0 && q.jobs.IsReady(m.Seq) {
		return
	}
	if s.locks != nil && q.locks.table.IsBlocked(m.Seq) { // it has left the window before
		q.uncountWaiting(q.lineOf(m.Line), m)
		return
	}
	l := s.firstLine()
	q.backlog.Pop(l)
	q.uncountWaiting(l, m)
}

// weightOf returns the weight of a message: its operator's, the definition's, or its own.
func (q *Queue) weightOf(m *Message, t *tenant) fairshare.Weight {
	if w, ok := q.configuredWeight(t); ok {
		return w
	}
	if m.Weight > 0 {
		return m.Weight
	}
	return fairshare.One
}

// configuredWeight is the weight that is set for a tenant.
func (q *Queue) configuredWeight(t *tenant) (fairshare.Weight, bool) {
	if w, ok := q.weights[t.key]; ok {
		return w, true
	}
	if w, ok := q.def.FairShare.Weights[t.key]; ok {
		return w, true
	}
	return t.plan.Weight, t.plan.Weight > 0
}
