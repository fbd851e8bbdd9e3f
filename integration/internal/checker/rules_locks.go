package checker

import "slices"

// checkLock counts the jobs that surely held the job's lock for the whole time in which it can have first started. A delivery that
// reached no app is a start too.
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
	// Whichever of two jobs with limit 1 has started first, the other one had to wait for its end.
	for _, other := range o.jobs {
		if other.seq < j.seq && other.lock == j.lock && other.limit == 0 && o.heldTogether(j, other) {
			o.report(promiseLock, start.to, j, "ran together with %v", other)
		}
	}
}

// firstStart returns the time within which a job that was delivered took its lock.
func (o *oracle) firstStart(j *job) span {
	first := j.deliveries[0].pull
	start := first.taken
	for _, p := range o.pulls { // an agent gives back a job that it has taken for a pull that has ended
		if p != first && p.requestSpan().overlaps(span{j.origin.from, start.to}) && (p.wait > 0 || p.overlaps(first.span) || p.lostAt > 0) {
			start.from = min(start.from, p.taken.from)
		}
	}
	if o.unseenAttempts(span{j.origin.from, start.to}) > 0 {
		start.from = min(start.from, j.origin.from)
	}
	return start
}

func (o *oracle) heldTogether(j, other *job) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool {
		hold := o.heldSpan(d)
		return slices.ContainsFunc(other.deliveries, func(e *delivery) bool {
			theirs := o.heldSpan(e)
			return max(hold.from, theirs.from) < min(hold.to, theirs.to)
		})
	})
}

// mayBeBlocked reports whether a job's lock can have let another job go first. Jobs of one tenant, level and lock keep their order.
func (j *job) mayBeBlocked(by *job) bool {
	return j.lock != "" && (j.lock != by.lock || !j.sameTenantAndLevel(by))
}
