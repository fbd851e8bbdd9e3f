package checker

import (
	"slices"
	"time"
)

// kindPauseLag is how long jobs may still start after the pause of their kind has been confirmed.
const kindPauseLag = time.Second

// mayErase reports whether an erasure of the job's tenant that had begun by time t might have deleted the records of
// the job.
func (o *oracle) mayErase(j *job, t moment) bool {
	return slices.ContainsFunc(o.erasures, func(e *control) bool { return e.target.matches(j) && e.from <= t && e.effect().to >= j.origin.from })
}

// erasedBy returns the time by which the job had certainly been erased, or forever if no erasure certainly covered it.
func (o *oracle) erasedBy(j *job) moment {
	by := forever
	for _, e := range o.erasures {
		if e.target.matches(j) && e.outcome == confirmed && j.storedSpan().to < e.from {
			by = min(by, e.to)
		}
	}
	return by
}

// checkErased checks that no read shows the job after it was erased.
func (o *oracle) checkErased(j *job) {
	by := o.erasedBy(j)
	if i := slices.IndexFunc(j.observations, func(s observation) bool { return s.from > by }); i >= 0 {
		s := j.observations[i]
		o.report(promiseErased, s.to, j, "was erased by %s, and is shown as %s at %s", formatMoment(by), s.shown.State, formatMoment(s.to))
	}
}

// earliestResume returns the earliest time at which a resume might have ended a pause or snooze of the target. The
// parameter since is the earliest start of that pause or snooze.
func (o *oracle) earliestResume(target selector, since moment) moment {
	from := forever
	for _, r := range o.resumes {
		same := (r.target.key == nil) == (target.key == nil) && (target.key == nil || *r.target.key == *target.key)
		if same && r.target.kind == target.kind && (r.to >= since || !o.isSingleTry(r.call)) {
			from = min(from, r.from)
		}
	}
	return from
}

// checkPauses checks that no job starts while its tenant, its kind or its queue is paused.
func (o *oracle) checkPauses() {
	for _, p := range o.pauses {
		paused := span{p.to, o.earliestResume(p.target, p.from)}
		if p.target.kind != "" {
			paused.from += kindPauseLag
		}
		o.forbidStarts(promisePause, p.call, p.target, paused)
	}
}

// mayWaitForKind reports whether a pause of the job's kind might have set the job aside by time t.
func (o *oracle) mayWaitForKind(j *job, t moment) bool {
	return j.kind != "" && slices.ContainsFunc(o.pauses, func(p *control) bool { return p.target.kind == j.kind && p.from <= t })
}

// possiblePlans returns the plans that the tenant might have had during s. A plan that an operator assigned takes
// precedence over a plan that a publisher named.
func (o *oracle) possiblePlans(key string, s span) []string {
	plans := o.assignedPlans(key, s)
	if i := slices.Index(plans, ""); i >= 0 {
		plans = append(slices.Delete(plans, i, i+1), o.namedPlans(key, s)...)
	}
	slices.Sort(plans)
	return slices.Compact(plans)
}

// assignedPlans returns the plans that an operator might have assigned to the tenant during s. The result includes ""
// if the tenant might have had no assigned plan.
func (o *oracle) assignedPlans(key string, s span) (plans []string) {
	own := filter(o.assignments, func(a *assignment) bool { return a.key == key })
	lasts := func(one span) bool {
		return one.from <= s.to && !slices.ContainsFunc(own, func(next *assignment) bool { return one.to < next.from && next.to < s.from })
	}
	if lasts(span{-1, -1}) || slices.ContainsFunc(o.erasures, func(e *control) bool { return e.target.hasKey(key) && lasts(e.effect()) }) {
		plans = append(plans, "")
	}
	for _, a := range own {
		if lasts(a.span) && !slices.Contains(plans, a.plan) {
			plans = append(plans, a.plan)
		}
	}
	return plans
}

// namedPlans returns the plans from the tenant's publishes that might have been in effect during s. The result includes
// "" if there might have been none. A publish certainly takes effect only once its job has been delivered, because the
// leader might not have read the job before then.
func (o *oracle) namedPlans(key string, s span) (plans []string) {
	counted := filter(o.jobs, func(j *job) bool {
		return j.key == key && j.plan != "" && len(j.deliveries) > 0 && j.deliveries[0].pull.to < s.from
	})
	if !slices.ContainsFunc(counted, func(j *job) bool { return !o.mayErase(j, s.to) }) {
		plans = append(plans, "")
	}
	for _, p := range o.publishes {
		outdated := slices.ContainsFunc(counted, func(j *job) bool { return p.effect().to < j.origin.from }) ||
			slices.ContainsFunc(o.erasures, func(e *control) bool {
				return e.target.hasKey(key) && e.outcome == confirmed && p.effect().to < e.from && e.to < s.from
			})
		if p.key == key && p.plan != "" && p.outcome != refused && p.from <= s.to && !outdated {
			plans = append(plans, p.plan)
		}
	}
	return plans
}

// checkPlans checks that each read of a tenant's plan returns a plan that the tenant might have had at that time.
func (o *oracle) checkPlans() {
	for _, r := range o.planReads {
		if plans := o.possiblePlans(r.key, r.span); !slices.Contains(plans, r.plan) {
			named := filter(o.jobs, func(j *job) bool { return j.key == r.key && j.plan != "" })
			o.report(promisePlan, r.to, nil, "tenant %q has the plan %q at %s, and not one of %q; plans came with %v", r.key, r.plan, formatMoment(r.to), plans, named)
		}
	}
}
