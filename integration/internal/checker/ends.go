package checker

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// An endEvidence is a response that proves that a job had ended by the time the call returned. The job's final state is
// one of the listed states.
type endEvidence struct {
	*call
	states []api.JobState
}

// endedBy returns the earliest time by which the job had certainly ended, or forever if no response proves that it
// ended.
func (j *job) endedBy() moment {
	by := forever
	for _, e := range j.ends {
		by = min(by, e.to)
	}
	return by
}

// consistentEndStates returns the final states of the job that no response rules out.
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

// addEnds collects the evidence that jobs have ended, from settlements, reads, retries, cancels and purges.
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

// addSettled records that the job has ended if the response to the settlement proves it.
func (o *oracle) addSettled(j *job, d *delivery, s *settlement) {
	switch {
	case s.answer == api.StatusCancelled:
		j.addEnd(s.call, api.JobCancelled)
	case s.answer == api.StatusOK && s.result == api.Ack:
		j.addEnd(s.call, api.JobDone)
	case s.answer == api.StatusAlreadySettled && (s.result == api.Ack || s.result == api.Reject):
		j.addEnd(s.call, endStates...) // through this delivery, or in any other way
	case s.answer == api.StatusOK && d.isFatal(s.result) && (s.result == api.Reject || s.to < o.earliestExpiry(d)):
		// A job that has a newer version can end as replaced instead of becoming a dead letter.
		j.addEnd(s.call, api.JobDead, api.JobReplaced)
	}
}

// addAbsences records that the job has ended for each lookup that should have found it but did not. The final state can
// be dead only if the job might have been retried, because lookups find a dead letter until then.
func (o *oracle) addAbsences(j *job) {
	for _, r := range o.readsMissing(j) {
		j.addEnd(r.call, filter(endStates, func(state api.JobState) bool { return state != api.JobDead || o.mayBeRetried(j, r.to) })...)
	}
}

func (o *oracle) mayBeRetried(j *job, t moment) bool {
	return slices.ContainsFunc(o.retries, func(r *retry) bool { return r.dead == j.seq && r.from <= t })
}

// readsMissing returns the reads that omit the job although they must show it if the queue still knows it. Lists are
// ignored once the job might have been retried, because a list shows only the dead letters that still exist.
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

// mayBeSameJob reports whether the dead letter in a response might be job j, whose sequence is unknown. It compares the
// tenant and the id, because a dead letter does not always show the handle that it had as a delayed job.
func (o *oracle) mayBeSameJob(j *job, shown api.Job) bool {
	return shown.State == api.JobDead && shown.Delayed == "" && shown.Key == j.key && shown.ID == j.id && o.bySeq(shown.Seq) == nil
}

// addRemoved records an end for each job that cannot have survived a confirmed cancel or purge. If the reported count
// equals the number of candidate jobs, the call must have ended all of them, so their final state is recorded too.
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

// candidates returns the jobs that might be included in the count that a cancel or purge reported.
func (o *oracle) candidates(r *removal) []*job {
	return filter(o.jobs, func(j *job) bool {
		return o.mayAffect(r, j) && j.endedBy() >= r.from && slices.Contains(j.consistentEndStates(), r.state)
	})
}

// waitsDuring reports whether the job was certainly either waiting for its first attempt or already ended for the whole
// of s.
func (o *oracle) waitsDuring(j *job, s span) bool {
	return j.enteredBy() < s.from && o.unseenAttempts(span{j.origin.from, s.to}) == 0 &&
		!slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.taken.from <= s.to }) &&
		!slices.ContainsFunc(o.pulls, func(p *pull) bool { return p.requestSpan().overlaps(s) })
}

// enteredBy returns the time by which the job had certainly entered its queue, which means that it was stored and no
// longer delayed.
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

// successor returns the first newer version that certainly replaced the job, or nil if there is none.
func (o *oracle) successor(j *job) (first *job) {
	for _, other := range o.othersWithSameID(j) {
		if other.replace && other.certain && j.before(other) && !o.mayHaveReachedMaxWait(j, other) && (first == nil || other.origin.to < first.origin.to) {
			first = other
		}
	}
	return first
}

// mayHaveReachedMaxWait reports whether j might have reached a maximum debounce wait by the time that the newer version
// next was stored. It considers the wait of every version up to that one. A job that has reached the maximum wait is no
// longer replaced.
func (o *oracle) mayHaveReachedMaxWait(j, next *job) bool {
	return slices.ContainsFunc(o.othersWithSameID(j), func(version *job) bool {
		return version.maxWait > 0 && !version.before(j) && !next.before(version) && o.waitingSince(j)+version.maxWait-rounding <= version.storedSpan().to
	})
}

// jobsThatMustRun returns the accepted jobs that must still be delivered, because nothing can have ended them by time
// t. It omits jobs whose delay outlasts the run.
func (o *oracle) jobsThatMustRun(t moment) []*job {
	return filter(o.jobs, func(j *job) bool {
		return (j.storedSpan().to < forever || j.promised) && !j.mayStayDelayed() && o.unfinished(j, t)
	})
}

// maxStillDelayed returns an upper bound on the number of jobs that remain in a drained queue because their delay
// outlasts the run.
func (o *oracle) maxStillDelayed() int {
	return len(filter(o.jobs, func(j *job) bool { return j.mayStayDelayed() && j.endedBy() == forever }))
}

// mayStayDelayed reports whether the job might stay delayed until the run is over.
func (j *job) mayStayDelayed() bool {
	return j.delay == longDuration && j.maxWait == 0 && len(j.deliveries) == 0
}
