package checker

import (
	"slices"
)

// mayErase reports whether an erasure that had begun by t can have taken the job's traces away.
func (o *oracle) mayErase(j *job, t moment) bool {
	return slices.ContainsFunc(o.erasures, func(e *control) bool { return e.target.matches(j) && e.from <= t && e.effect().to >= j.origin.from })
}

// erasedBy returns the time by which the job was surely erased.
func (o *oracle) erasedBy(j *job) moment {
	by := forever
	for _, e := range o.erasures {
		if e.target.matches(j) && e.outcome == confirmed && j.storedSpan().to < e.from {
			by = min(by, e.to)
		}
	}
	return by
}

func (o *oracle) checkErased(j *job) {
	by := o.erasedBy(j)
	if i := slices.IndexFunc(j.observations, func(s observation) bool { return s.from > by }); i >= 0 {
		s := j.observations[i]
		o.report(promiseErased, s.to, j, "was erased by %s, and is shown as %s at %s", formatMoment(by), s.shown.State, formatMoment(s.to))
	}
}

// earliestResume returns the earliest time at which a pause or snooze of the target can have been ended, if it began at since or later.
func (o *oracle) earliestResume(target selector, since moment) moment {
	from := forever
	for _, r := range o.resumes {
		same := (r.target.key == nil) == (target.key == nil) && (target.key == nil || *r.target.key == *target.key)
		if same && (r.to >= since || !o.isSingleTry(r.call)) {
			from = min(from, r.from)
		}
	}
	return from
}

func (o *oracle) checkPauses() {
	for _, p := range o.pauses {
		o.forbidStarts(promisePause, p.call, p.target, span{p.to, o.earliestResume(p.target, p.from)})
	}
}

// possiblePlans returns the plans that a tenant can have had within s. An assigned one outranks the one that its publisher has named.
func (o *oracle) possiblePlans(key string, s span) []string {
	plans := o.assignedPlans(key, s)
	if i := slices.Index(plans, ""); i >= 0 {
		plans = append(slices.Delete(plans, i, i+1), o.namedPlans(key, s)...)
	}
	slices.Sort(plans)
	return slices.Compact(plans)
}

// assignedPlans returns what can have been assigned within s; "" is nothing.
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

// namedPlans returns what a tenant's publisher can have named within s. A publish surely counts once its job has been delivered; until
// then the leader may not have read it.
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

func (o *oracle) checkPlans() {
	for _, r := range o.planReads {
		if plans := o.possiblePlans(r.key, r.span); !slices.Contains(plans, r.plan) {
			named := filter(o.jobs, func(j *job) bool { return j.key == r.key && j.plan != "" })
			o.report(promisePlan, r.to, nil, "tenant %q has the plan %q at %s, and not one of %q; plans came with %v", r.key, r.plan, formatMoment(r.to), plans, named)
		}
	}
}
