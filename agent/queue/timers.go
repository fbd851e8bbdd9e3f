package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Due tells the queue what time it is: backoffs, snoozes, time limits and TTLs end, and rates allow more. It returns when to call it next; the
// zero time is never.
func (q *Queue) Due(now time.Time) time.Time {
	q.advance(now)
	if len(q.totals.dirty) >= maxPerStep { // so that they never add up to a long step
		q.recount()
	}
	next := sooner(q.nextTimer(q.def.Levels-1), q.fromWall(q.deadlines.Next()))
	if next != 0 && next <= q.at {
		return q.now.Add(overduePause)
	}
	if q.accounts.isQueueThrottled() {
		next = sooner(next, q.accounts.nextStart)
	}
	return q.timeOf(next)
}

// overduePause is the time between two steps through jobs that fell due together.
const overduePause = time.Millisecond

// advance moves the clock. Timers are only set for the future, so nothing falls due unless it moves.
func (q *Queue) advance(now time.Time) {
	if !now.After(q.now) {
		return
	}
	q.now, q.at = now, q.instant(now)
	q.fireTimers()
}

// sooner returns the earlier of two instants, where 0 is never.
func sooner(a, b journal.Instant) journal.Instant {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// nextTimer returns when the first timer of a level or a higher one is due; 0 is never.
func (q *Queue) nextTimer(lowest int) (next journal.Instant) {
	for level := range lowest + 1 {
		next = sooner(next, sooner(q.jobs.NextDue(level), q.instant(q.accounts.refills[level].Next())))
	}
	return next
}

// hasOverdueTimersAt reports whether fireTimers has left timers of a level or a higher one for its next call. Nothing of that level starts until
// then, because one of their jobs may come first.
func (q *Queue) hasOverdueTimersAt(level int) bool {
	next := q.nextTimer(level)
	return next != 0 && next <= q.at
}

// hasOverdueTimers is hasOverdueTimersAt for any level.
func (q *Queue) hasOverdueTimers() bool { return q.hasOverdueTimersAt(q.def.Levels - 1) }

// fireTimers handles at most maxPerStep jobs and tenants whose time has come, the highest level first.
func (q *Queue) fireTimers() {
	left := maxPerStep
	for level := range q.def.Levels {
		for left > 0 && (q.fireJob(level) || q.fireRefill(level)) {
			left--
		}
	}
	for ; left > 0; left-- { // nothing waits for these: a start checks its own message
		m, ok := q.deadlines.Take(q.wall())
		if !ok {
			return
		}
		q.admit(m)
	}
}

func (q *Queue) fireJob(level int) bool {
	j, expired := q.jobs.Advance(q.at, level)
	if j == nil {
		return false
	}
	if expired {
		q.finish(j.Seq, journal.Expired)
		return true
	}
	from := jobs.BackingOff
	if j.State == jobs.Revoking {
		from = jobs.Running
		q.announceRevocation(j.Seq)
	}
	q.refresh(shareOfJob(j))
	if q.observer != nil {
		q.observer(Transition{Seq: j.Seq, From: from, To: j.State, At: q.now})
	}
	return true
}

func (q *Queue) fireRefill(level int) bool {
	t, ok := q.accounts.refills[level].Take(q.now)
	if ok && t.timerAt <= q.at && len(t.shares) > 0 {
		q.accounts.updateNextStart(t)
		q.refreshTenant(t)
	}
	return ok
}
