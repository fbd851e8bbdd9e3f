package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Due advances the queue's clock to now, and fires the timers for backoffs, snoozes, time limits, TTLs and rate limits.
// It returns the time at which to call Due again, or the zero time if no timer is pending.
func (q *Queue) Due(now time.Time) time.Time {
	q.advance(now)
	if len(q.totals.dirty) >= maxPerStep { // recount early, so that dirty tenants never add up to a long step
		q.recount()
	}
	next := sooner(q.nextTimer(q.def.Levels-1), q.fromWall(q.deadlines.Next()))
	next = sooner(next, sooner(q.instant(q.storage.reviews.Next()), q.nextSpareSample()))
	if next != 0 && next <= q.at {
		return q.now.Add(overduePause)
	}
	return q.timeOf(sooner(next, q.accounts.throttle.easesAt(q.at)))
}

// overduePause is the pause between two batches of timers, when more are due than one step can handle.
const overduePause = time.Millisecond

// advance moves the queue's clock forward to the given time, and fires the timers that are due. It does nothing unless
// that time is later than the clock. No timer is missed in that case, because timers are only ever set for the future.
func (q *Queue) advance(now time.Time) {
	if !now.After(q.now) {
		return
	}
	q.now, q.at = now, q.instant(now)
	q.sampleSpare()
	q.fireTimers()
}

// sooner returns the earlier of two instants, treating 0 as never.
func sooner(a, b journal.Instant) journal.Instant {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// nextTimer returns when the next timer is due, looking at the priority levels from 0 through the given level. It
// returns 0 if those levels have no timer.
func (q *Queue) nextTimer(lowest int) (next journal.Instant) {
	for level := range lowest + 1 {
		next = sooner(next, sooner(q.jobs.NextDue(level), q.instant(q.accounts.refills[level].Next())))
	}
	return next
}

// hasOverdueTimersAt reports whether the given priority level or a higher one has timers that are due but have not
// fired yet. No job of the given level is allowed to start until they have fired, because one of them might release a
// job that should go first.
func (q *Queue) hasOverdueTimersAt(level int) bool {
	next := q.nextTimer(level)
	return next != 0 && next <= q.at
}

// hasOverdueTimers reports whether any level has timers that are due but have not fired yet.
func (q *Queue) hasOverdueTimers() bool { return q.hasOverdueTimersAt(q.def.Levels - 1) }

// fireTimers fires at most maxPerStep due timers of jobs and tenants, starting with the highest priority level.
func (q *Queue) fireTimers() {
	left := maxPerStep
	for level := range q.def.Levels {
		for left > 0 && (q.fireJob(level) || q.fireRefill(level)) {
			left--
		}
	}
	for left > 0 && q.fireStorageReview() {
		left--
	}
	for ; left > 0; left-- { // expiry timers can go last, because every start checks its own message for expiry
		m, ok := q.deadlines.Take(q.wall())
		if !ok {
			return
		}
		q.admit(m)
	}
}

// fireJob fires one due job timer at the given priority level, and reports whether any was due. Depending on the timer,
// the job expires, ends its backoff, or is revoked for exceeding its time limit.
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

// fireRefill fires one due tenant timer at the given priority level, and reports whether any was due. Such a timer
// marks the end of a tenant's throttling or quarantine, so fireRefill re-evaluates whether that tenant can start jobs.
func (q *Queue) fireRefill(level int) bool {
	t, ok := q.accounts.refills[level].Take(q.now)
	if ok && t.timerAt <= q.at && len(t.shares) > 0 {
		q.accounts.updateNextStart(t)
		q.refreshTenant(t)
	}
	return ok
}
