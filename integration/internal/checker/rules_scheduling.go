package checker

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// checkSlots checks the concurrency limits of the queue and of the tenant at each delivery of the job. It counts the
// jobs that the app certainly held at that moment. A cancelled job counts too, because it keeps its slot.
func (o *oracle) checkSlots(j *job) {
	for _, d := range j.deliveries {
		now := span{d.pull.to, d.pull.to}
		all := filter(o.jobs, func(other *job) bool { return o.heldDuring(other, now) })
		if o.queue.inFlight > 0 && len(all) > o.queue.inFlight {
			o.report(promiseSlots, now.to, nil, "%v ran together at %s", all, formatMoment(now.to))
		}
		own, started := filter(all, func(other *job) bool { return other.key == j.key }), now
		for _, other := range own {
			for _, held := range other.deliveries {
				if o.heldSpan(held).covers(now) {
					started.from = min(started.from, held.pull.taken.from)
				}
			}
		}
		allows := func(plan string) bool { return o.queue.slots(plan) == 0 || len(own) <= o.queue.slots(plan) }
		if plans := o.possiblePlans(j.key, started); !slices.ContainsFunc(plans, allows) {
			o.report(promiseSlots, now.to, nil, "%v of one tenant ran together at %s, under one of the plans %q", own, formatMoment(now.to), plans)
		}
	}
}

// checkSize checks the queue's size limits at the time by which the job had entered the queue. It counts only the jobs
// that were certainly in the queue then.
func (o *oracle) checkSize(j *job) {
	if j.certain && o.queue.maxBytes > 0 && j.padding > o.queue.maxBytes {
		o.report(promiseSize, j.origin.to, j, "was accepted, and can never fit")
	}
	t := j.enteredBy()
	if !o.queue.isBounded() || t == forever {
		return
	}
	all := filter(o.jobs, func(other *job) bool { return other.enteredBy() <= t && o.unfinished(other, t) })
	sameSubject := filter(all, j.sameTenantAndLevel)
	bytes := 0
	for _, other := range all {
		bytes += other.padding
	}
	exceeds := func(n, limit int) bool { return limit > 0 && n > limit }
	if exceeds(len(all), o.queue.maxMessages) || exceeds(len(sameSubject), o.queue.maxPerKey) || exceeds(bytes, o.queue.maxBytes) {
		o.report(promiseSize, t, nil, "%v were in the queue at %s", all, formatMoment(t))
	}
}

func (j *job) sameTenantAndLevel(other *job) bool {
	return j.key == other.key && j.level == other.level
}

// checkOrder checks that the job did not overtake an earlier job of the same tenant and priority level.
func (o *oracle) checkOrder(j *job) {
	if len(j.deliveries) == 0 {
		return
	}
	p := j.deliveries[0].pull
	for _, earlier := range o.jobs {
		if !earlier.sameTenantAndLevel(j) || earlier.seq == 0 || earlier.seq >= j.seq || earlier.mayBeBlocked(j) || !o.unfinished(earlier, p.to) {
			continue
		}
		// Jobs of other kinds pass a paused kind, unless they have the same lock.
		mayPass := o.mayWaitForKind(earlier, p.to) && earlier.kind != j.kind && earlier.lock == ""
		if o.queue.ordered || o.wasSkipped(earlier, p) && !mayPass {
			o.report(promiseOrder, p.to, j, "overtook %v at %s", earlier, formatMoment(p.to))
		}
	}
}

// checkLevels checks that the job was not delivered while a job of higher priority was waiting. It compares only jobs
// of one tenant, because the same limits apply to both. The leader learns of a publish shortly after the publisher gets
// its response, so a read must have shown the higher job as waiting, with no fault since then.
func (o *oracle) checkLevels(j *job) {
	for i, d := range j.deliveries {
		if hasBegun := i > 0 || d.Attempt > 1; hasBegun && o.queue.slowsNewJobs() || o.queue.maxRetrying > 0 {
			continue // such limits can apply to one job of a tenant, and not to another
		}
		for _, higher := range o.jobs {
			if higher.key != j.key || higher.level >= j.level || o.queue.ordered || higher.lock != "" || o.mayWaitForKind(higher, d.pull.to) {
				continue
			}
			seen := slices.ContainsFunc(higher.observations, func(s observation) bool {
				return s.shown.State == api.JobWaiting && s.to < d.pull.taken.from && !o.overlapsFault(span{s.from, d.pull.to})
			})
			if seen && o.unfinished(higher, d.pull.to) && o.wasSkipped(higher, d.pull) {
				o.report(promiseLevels, d.pull.to, j, "was delivered at %s, while %v waited", formatMoment(d.pull.to), higher)
			}
		}
	}
}

// wasSkipped reports whether the job had certainly not been handed out by the time that pull p returned. It returns
// false if an agent might have requested the job for another pull.
func (o *oracle) wasSkipped(j *job, p *pull) bool {
	return !slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.taken.from <= p.to }) &&
		o.unseenAttempts(span{j.origin.from, p.to}) == 0 &&
		!slices.ContainsFunc(o.pulls, func(other *pull) bool { return other != p && other.requestSpan().overlaps(p.taken) })
}
