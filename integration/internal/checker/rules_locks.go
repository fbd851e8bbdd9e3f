package checker

import "slices"

// checkLock checks that the job first started only while its lock had fewer holders than the limit. It counts the jobs
// that certainly held the lock for the whole period in which that start can have happened. A delivery that never
// reached an app counts as a start too.
func (o *oracle) checkLock(j *job) {
	for _, d := range j.deliveries {
		if d.Lock != j.lock || d.LockLimit != j.limit {
			o.report(promiseIntact, d.pull.to, j, "was delivered with lock %q and limit %d", d.Lock, d.LockLimit)
		}
	}
	if j.lock == "" || len(j.deliveries) == 0 {
		return
	}
	start := o.firstStart(j)
	holders := filter(o.jobs, func(other *job) bool {
		return other != j && other.lock == j.lock && len(other.deliveries) > 0 && other.deliveries[0].pull.to < start.from &&
			(o.unfinished(other, start.to) || o.heldDuring(other, span{start.to, start.to}))
	})
	if len(holders) >= max(j.limit, 1) {
		o.report(promiseLock, start.to, j, "started at %s, while %v held its lock", formatMoment(start.to), holders)
	}
	if j.limit > 0 {
		return
	}
	// Two jobs with a limit of 1 must never run together. Whichever started first, the other had to wait for it to end.
	for _, other := range o.jobs {
		if other.seq < j.seq && other.lock == j.lock && other.limit == 0 && o.heldTogether(j, other) {
			o.report(promiseLock, start.to, j, "ran together with %v", other)
		}
	}
}

// firstStart returns the period in which the job acquired its lock. The job must have at least one delivery.
func (o *oracle) firstStart(j *job) span {
	first := j.deliveries[0].pull
	start := first.taken
	// The job might have started for an earlier pull. If that pull had already ended, the agent returned the job.
	for _, p := range o.pulls {
		if p != first && p.requestSpan().overlaps(span{j.origin.from, start.to}) && (p.wait > 0 || p.overlaps(first.span) || p.lostAt > 0) {
			start.from = min(start.from, p.taken.from)
		}
	}
	if o.unseenAttempts(span{j.origin.from, start.to}) > 0 {
		start.from = min(start.from, j.origin.from)
	}
	return start
}

// heldTogether reports whether the app certainly held both jobs at the same time.
func (o *oracle) heldTogether(j, other *job) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool {
		hold := o.heldSpan(d)
		return slices.ContainsFunc(other.deliveries, func(e *delivery) bool {
			theirs := o.heldSpan(e)
			return max(hold.from, theirs.from) < min(hold.to, theirs.to)
		})
	})
}

// mayBeBlocked reports whether j might have been waiting for its lock, so that the other job was allowed to overtake
// it. Jobs with the same tenant, level and lock must keep their order.
func (j *job) mayBeBlocked(by *job) bool {
	return j.lock != "" && (j.lock != by.lock || !j.sameTenantAndLevel(by))
}
