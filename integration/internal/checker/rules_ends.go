package checker

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// checkEnd checks that all responses agree on the job's final state, and that the history contains a possible cause for
// that state.
func (o *oracle) checkEnd(j *job) {
	agreed := j.consistentEndStates()
	if len(agreed) == 0 {
		var told [][]api.JobState
		var last moment
		for _, e := range j.ends {
			if len(e.states) < len(endStates) && !slices.ContainsFunc(told, func(states []api.JobState) bool { return slices.Equal(states, e.states) }) {
				told, last = append(told, e.states), max(last, e.to)
			}
		}
		o.report(promiseOneEnd, last, j, "has ended as each of %v", told)
		return
	}
	if by := j.endedBy(); by < forever && !slices.ContainsFunc(agreed, func(state api.JobState) bool { return o.mayEnd(j, state, by) }) {
		o.report(promiseCause, by, j, "had ended by %s as one of %v, but nothing explains that", formatMoment(by), agreed)
	}
}

// checkFinal checks that a job which has ended is neither delivered nor shown as unfinished afterwards.
func (o *oracle) checkFinal(j *job) {
	by := j.endedBy()
	for _, d := range j.deliveries {
		if d.pull.taken.from > by {
			o.report(promiseFinal, d.pull.to, j, "had ended by %s, and was delivered at %s", formatMoment(by), formatMoment(d.pull.to))
		}
	}
	for _, s := range j.observations {
		if s.from > by && !s.shown.State.Ended() {
			o.report(promiseFinal, s.to, j, "had ended by %s, and was %s at %s", formatMoment(by), s.shown.State, formatMoment(s.to))
		}
	}
}

// checkRemovals checks the number of jobs that each cancel or purge reports. The count must not exceed the jobs that
// the call might have ended. An exact count must also include the jobs that no other call can have ended. Counts that
// are too low are also caught by checkEnd, which rejects a removed job if every matching call certainly counted zero.
func (o *oracle) checkRemovals() {
	for _, r := range o.removals {
		if j := o.byHandle(r.target.handle); r.code == api.CodeUnknownHandle && j != nil && r.to < o.earliestDue(j) && o.unfinished(j, r.to) {
			o.report(promiseCancel, r.to, j, "was delayed, but its handle was unknown at %s", formatMoment(r.to))
		}
		if r.outcome != confirmed {
			continue
		}
		candidates := filter(o.jobs, func(j *job) bool { return o.mayAffect(r, j) && j.endedBy() >= r.from })
		// A job with contradictory final states is counted here, because checkEnd already reports it.
		ended := filter(candidates, func(j *job) bool {
			return slices.Contains(j.consistentEndStates(), r.state) || len(j.consistentEndStates()) == 0
		})
		if r.count > len(ended) {
			o.report(promiseCancel, r.to, nil, "the call at %s counts %d jobs as %s, but of %v only %v can be", formatMoment(r.from), r.count, r.state, filter(o.jobs, r.target.matches), ended)
		}
		only := filter(candidates, func(j *job) bool {
			return slices.Equal(j.consistentEndStates(), []api.JobState{r.state}) &&
				!slices.ContainsFunc(o.removals, func(other *removal) bool {
					return other != r && other.state == r.state && other.from <= j.endedBy() && o.mayAffect(other, j)
				})
		})
		if o.hasExactCount(r) && r.count < len(only) {
			o.report(promiseCancel, r.to, nil, "the call at %s counts %d jobs as %s, but it ended %v", formatMoment(r.from), r.count, r.state, only)
		}
	}
}

// checkOutput checks that the job's output never changes after the first confirmed ack. The output must come from an
// ack that began before that confirmation.
func (o *oracle) checkOutput(j *job) {
	var acks []*settlement
	confirmedAt := forever
	for _, d := range j.deliveries {
		for _, s := range d.settlements {
			if s.result == api.Ack && s.mayHaveApplied() {
				acks = append(acks, s)
				if s.isAccepted() {
					confirmedAt = min(confirmedAt, s.to)
				}
			}
		}
	}
	var outputs []string
	for _, s := range acks {
		if s.from <= confirmedAt {
			outputs = append(outputs, s.sentOutput)
		}
	}
	for _, s := range j.observations {
		if !o.queue.history || s.shown.State != api.JobDone || s.from <= confirmedAt {
			continue
		}
		shown := string(s.shown.Output)
		if !slices.Contains(outputs, shown) {
			o.report(promiseOutput, s.to, j, "shows the output %q at %s, and not one of %q", shown, formatMoment(s.to), outputs)
			return
		}
		outputs = []string{shown}
	}
}
