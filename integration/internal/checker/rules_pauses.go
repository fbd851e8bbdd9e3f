package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// This file has the rule that a job which has begun ends the same way and pays the same, with and without giving way and
// deploys. The other rules treat an interrupted job as a running one, by way of the predicates here.

// meteredBudget is a budget that never runs out, and refills so slowly that it shows what a tenant has paid.
const meteredBudget = "cost_rate: 1/d, cost_burst: 1000000"

// interrupts reports whether the settlement pauses its job to give way, or because its worker stops.
func (in intent) interrupts() bool {
	return in.pause == api.PauseGiveWay || in.pause == api.PauseStopping
}

// mayBeInterrupted reports whether the job's last delivery before t might have ended with an interruption.
func (j *job) mayBeInterrupted(t moment) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool {
		resumed := slices.ContainsFunc(j.deliveries, func(next *delivery) bool {
			return next.Snoozes > d.Snoozes && next.pull.to < t && len(next.unstartedReturns()) == 0
		})
		return d.pull.to < t && !resumed && slices.ContainsFunc(d.settlements, func(s *settlement) bool { return s.interrupts() && s.mayHaveApplied() })
	})
}

// unstartedReturns returns the settlements that may have given the job back before it started. A job that was
// cancelled meanwhile has not started either, and so is refunded too.
func (d *delivery) unstartedReturns() []*settlement {
	return filter(d.settlements, func(s *settlement) bool {
		return s.result == api.Unstarted && (s.mayHaveApplied() || s.answer == api.StatusCancelled)
	})
}

// confirmedPause returns the settlement that has certainly paused the delivery, or nil.
func (o *oracle) confirmedPause(d *delivery) *settlement {
	for _, s := range d.settlements {
		if s.pause != "" && s.answer == api.StatusOK && s.to < o.earliestExpiry(d) {
			return s
		}
	}
	return nil
}

// isInterrupted reports whether the job's last delivery had certainly ended with an interruption by t.
func (o *oracle) isInterrupted(j *job, t moment) bool {
	if len(j.deliveries) == 0 {
		return false
	}
	s := o.confirmedPause(j.deliveries[len(j.deliveries)-1])
	return s != nil && s.interrupts() && s.to <= t && o.unseenAttempts(span{s.from, t}) == 0 &&
		!slices.ContainsFunc(o.pulls, func(p *pull) bool { return p.lostAt != 0 && p.requestSpan().overlaps(span{s.from, t}) })
}

// checkPayments checks what each read of a tenant's budget says that the tenant has paid. Every job costs 1.
func (o *oracle) checkPayments() {
	for _, r := range o.planReads {
		erased := slices.ContainsFunc(o.erasures, func(e *control) bool { return e.target.hasKey(r.key) && e.from <= r.to })
		if r.paid == nil || erased {
			continue
		}
		least, most := -int(r.to/(24*time.Hour)), 0 // the budget refills by 1 a day
		for _, j := range filter(o.jobs, func(j *job) bool { return j.key == r.key && j.origin.from <= r.to }) {
			low, high := o.chargedRuns(j, r.span)
			least, most = least+low, most+high
		}
		if paid := int(*r.paid); paid < least || paid > most {
			o.report(promisePaysOnce, r.to, nil, "tenant %q had paid %d at %s, want %d to %d", r.key, paid, formatMoment(r.to), least, most)
		}
	}
}

// chargedRuns returns the least and the most runs of the job that can have been charged at some time during s. The run
// after a pause is free, and a job that goes back unstarted is refunded.
func (o *oracle) chargedRuns(j *job, s span) (least, most int) {
	most = o.unseenAttempts(span{j.origin.from, min(s.to, j.endedBy())})
	if j.endedBy() >= s.from && slices.ContainsFunc(o.pulls, func(p *pull) bool { return p.requestSpan().overlaps(s) }) {
		most++ // a job that reaches no app is refunded a moment later
	}
	mayBeFree, isFree := false, false
	for _, d := range j.deliveries {
		unstarted := d.unstartedReturns()
		isRefunded := slices.ContainsFunc(unstarted, func(st *settlement) bool {
			return st.answer == api.StatusOK && st.to < min(s.from, o.earliestExpiry(d))
		})
		if d.pull.to < s.from && !mayBeFree && len(unstarted) == 0 {
			least++
		}
		if d.pull.taken.from <= s.to && !isFree && !isRefunded {
			most++
		}
		if len(unstarted) > 0 { // if the job has gone back unstarted, its pause goes on
			isFree = isFree && isRefunded
			continue
		}
		mayBeFree = slices.ContainsFunc(d.settlements, func(s *settlement) bool { return s.pause != "" && s.mayHaveApplied() })
		isFree = o.confirmedPause(d) != nil
	}
	return least, most
}
