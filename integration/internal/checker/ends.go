package checker

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// An end is an answer which says that a job has ended, in one of some ways, by the end of the call.
type endEvidence struct {
	*call
	states []api.JobState
}

// endedBy returns the time by which the job has surely ended.
func (j *job) endedBy() moment {
	by := forever
	for _, e := range j.ends {
		by = min(by, e.to)
	}
	return by
}

// consistentEndStates returns the ways to end that no answer rules out.
func (j *job) consistentEndStates() []api.JobState {
	states := endStates
	for _, e := range j.ends {
		states = filter(states, func(state api.JobState) bool { return slices.Contains(e.states, state) })
	}
	return states
}

func (j *job) addEnd(c *call, states ...api.JobState) {
	j.ends = append(j.ends, endEvidence{c, states})
}

func (o *oracle) addEnds() {
	for _, j := range o.jobs {
		for _, d := range j.deliveries {
			for _, s := range d.settlements {
				o.addSettled(j, d, s)
			}
		}
		for _, s := range j.observations {
			if s.shown.State.Ended() {
				j.addEnd(s.call, s.shown.State)
			}
		}
		if j.parent != nil && j.certain {
			j.parent.addEnd(j.origin, api.JobDead)
		}
		if !o.queue.history {
			o.addAbsences(j)
		}
	}
	for _, r := range slices.SortedStableFunc(slices.Values(o.removals), func(a, b *removal) int { return cmp.Compare(a.to, b.to) }) {
		if r.outcome == confirmed {
			o.addRemoved(r)
		}
	}
}

func (o *oracle) addSettled(j *job, d *delivery, s *settlement) {
	switch {
	case s.answer == api.StatusCancelled:
		j.addEnd(s.call, api.JobCancelled)
	case s.answer == api.StatusOK && s.result == api.Ack:
		j.addEnd(s.call, api.JobDone)
	case s.answer == api.StatusAlreadySettled && (s.result == api.Ack || s.result == api.Reject):
		j.addEnd(s.call, endStates...) // by this delivery, or in any other way
	case s.answer == api.StatusOK && d.isFatal(s.result) && (s.result == api.Reject || s.to < o.earliestExpiry(d)):
		j.addEnd(s.call, api.JobDead, api.JobReplaced) // a version that has a successor need not become a dead letter
	}
}

// addAbsences takes a job that a lookup does not find for ended. A dead letter is found until it is retried.
func (o *oracle) addAbsences(j *job) {
	for _, r := range o.readsMissing(j) {
		j.addEnd(r.call, filter(endStates, func(state api.JobState) bool { return state != api.JobDead || o.mayBeRetried(j, r.to) })...)
	}
}

func (o *oracle) mayBeRetried(j *job, t moment) bool {
	return slices.ContainsFunc(o.retries, func(r *retry) bool { return r.dead == j.seq && r.from <= t })
}

// readsMissing returns the reads that should show the job if it is known, and do not. A list has only the dead letters that still exist.
func (o *oracle) readsMissing(j *job) []*read {
	return filter(o.reads, func(r *read) bool {
		if !r.target.isLookup() && o.mayBeRetried(j, r.to) || o.mayErase(j, r.to) {
			return false
		}
		return j.certain && r.complete && r.outcome == confirmed && r.from > j.origin.to && r.target.matches(j) &&
			!slices.ContainsFunc(j.observations, func(s observation) bool { return s.read == r }) &&
			(j.seq != 0 || !slices.ContainsFunc(r.jobs, func(shown api.Job) bool { return o.mayBeSameJob(j, shown) }))
	})
}

// mayBeSameJob reports whether a dead letter, which need not show a handle, can be this job whose sequence nobody has seen.
func (o *oracle) mayBeSameJob(j *job, shown api.Job) bool {
	return shown.State == api.JobDead && shown.Delayed == "" && shown.Key == j.key && shown.ID == j.id && o.bySeq(shown.Seq) == nil
}

// addRemoved notes the jobs that cannot have survived a confirmed removal. If its count leaves no choice, it also tells how they ended.
func (o *oracle) addRemoved(r *removal) {
	candidates := o.candidates(r)
	for _, j := range o.jobs {
		switch {
		case len(candidates) == r.count && slices.Contains(candidates, j):
			j.addEnd(r.call, r.state)
		case r.target.matches(j) && j.storedSpan().to < r.from && (r.state == api.JobCancelled || o.waitsDuring(j, r.span)):
			j.addEnd(r.call, endStates...)
		}
	}
}

// candidates returns the jobs that a removal can have counted.
func (o *oracle) candidates(r *removal) []*job {
	return filter(o.jobs, func(j *job) bool {
		return o.mayAffect(r, j) && j.endedBy() >= r.from && slices.Contains(j.consistentEndStates(), r.state)
	})
}

// waitsDuring reports whether the job was surely in its queue and had not started, unless it had ended.
func (o *oracle) waitsDuring(j *job, s span) bool {
	return j.enteredBy() < s.from && o.unseenAttempts(span{j.origin.from, s.to}) == 0 &&
		!slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.taken.from <= s.to }) &&
		!slices.ContainsFunc(o.pulls, func(p *pull) bool { return p.requestSpan().overlaps(s) })
}

// enteredBy returns the time by which the job was surely no longer delayed.
func (j *job) enteredBy() moment {
	by := forever
	if j.delay == 0 {
		by = j.storedSpan().to
	}
	if len(j.deliveries) > 0 {
		by = min(by, j.deliveries[0].pull.to)
	}
	for _, s := range j.observations {
		if s.shown.State != api.JobDelayed && !s.shown.State.Ended() {
			by = min(by, s.to)
		}
	}
	return by
}

// successor returns the version that was the first to surely replace the job, or nil.
func (o *oracle) successor(j *job) (first *job) {
	for _, other := range o.othersWithSameID(j) {
		if other.replace && other.certain && j.before(other) && !o.mayHaveReachedMaxWait(j, other) && (first == nil || other.origin.to < first.origin.to) {
			first = other
		}
	}
	return first
}

// mayHaveReachedMaxWait reports whether the job can have waited for the longest wait of a version up to next. From then on it is left alone.
func (o *oracle) mayHaveReachedMaxWait(j, next *job) bool {
	return slices.ContainsFunc(o.othersWithSameID(j), func(version *job) bool {
		return version.maxWait > 0 && !version.before(j) && !next.before(version) && o.waitingSince(j)+version.maxWait-rounding <= version.storedSpan().to
	})
}

// jobsThatMustRun returns the jobs that must still run, because nothing can have ended them by t.
func (o *oracle) jobsThatMustRun(t moment) []*job {
	return filter(o.jobs, func(j *job) bool {
		return (j.storedSpan().to < forever || j.promised) && !j.mayStayDelayed() && o.unfinished(j, t)
	})
}

// maxStillDelayed bounds how many jobs can stay in a queue that is worked empty.
func (o *oracle) maxStillDelayed() int {
	return len(filter(o.jobs, func(j *job) bool { return j.mayStayDelayed() && j.endedBy() == forever }))
}

// mayStayDelayed reports whether the job can stay delayed until the run is over.
func (j *job) mayStayDelayed() bool {
	return j.delay == longDuration && j.maxWait == 0 && len(j.deliveries) == 0
}
