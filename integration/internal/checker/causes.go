package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// protectedAttempts is the lowest max_attempts at which a queue does not count an attempt that is lost in a worker's
// announced stop.
const protectedAttempts = 3

// endStates lists the final states of a job.
var endStates = filter(api.JobStates(), api.JobState.Ended)

// mayEnd reports whether the job might have reached the given final state by time t. It looks for a possible cause,
// such as an ack or a cancel, that had begun by then.
func (o *oracle) mayEnd(j *job, state api.JobState, t moment) bool {
	switch state {
	case api.JobDone:
		return j.maySettle(t, func(_ *delivery, result api.Result) bool { return result == api.Ack })
	case api.JobDead:
		return j.maySettle(t, (*delivery).isFatal) || o.mayExhaust(j, t)
	case api.JobCancelled:
		return o.mayRemove(j, state, t)
	}
	// The remaining final states never apply to a running job. Only a purge applies to an interrupted one.
	if o.heldDuring(j, span{t, t}) || state != api.JobPurged && o.isInterrupted(j, t) {
		return false
	}
	switch state {
	case api.JobPurged:
		return o.mayRemove(j, state, t)
	case api.JobExpired:
		return o.expiry(j).from <= t
	case api.JobReplaced:
		return len(o.replacers(j, t)) > 0
	case api.JobEvicted:
		return o.queue.ring && o.earliestDue(j) <= t && len(filter(o.jobs, func(other *job) bool { return other.origin.from <= t })) > o.queue.fitsWithoutEviction()
	}
	return false
}

// possibleEndStates returns the final states that the job might have reached by time t. Each has a possible cause, and
// no response contradicts it.
func (o *oracle) possibleEndStates(j *job, t moment) []api.JobState {
	if j.seenAliveAfter(t) {
		return nil
	}
	return filter(j.consistentEndStates(), func(state api.JobState) bool { return o.mayEnd(j, state, t) })
}

// unfinished reports whether the job had certainly not ended by time t.
func (o *oracle) unfinished(j *job, t moment) bool {
	return len(o.possibleEndStates(j, t)) == 0 && j.endedBy() > t
}

// seenAliveAfter reports whether the job was delivered, or was shown as unfinished, after time t.
func (j *job) seenAliveAfter(t moment) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.taken.from > t }) ||
		slices.ContainsFunc(j.observations, func(s observation) bool { return s.from > t && !s.shown.State.Ended() })
}

// maySettle reports whether a settlement of the job that satisfies the ending predicate might have taken effect by time
// t.
func (j *job) maySettle(t moment, ending func(*delivery, api.Result) bool) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool {
		return slices.ContainsFunc(d.settlements, func(s *settlement) bool { return s.from <= t && s.mayHaveApplied() && ending(d, s.result) })
	})
}

// mayExhaust reports whether the job might have used up its attempts by time t because its last attempt was lost
// without a settlement.
func (o *oracle) mayExhaust(j *job, t moment) bool {
	if o.queue.maxAttempts == 0 {
		return false
	}
	attempts := 0
	for _, d := range j.deliveries {
		if o.heldSpan(d).to <= t && d.pull.taken.from <= t && !d.wasSettledNonFatally() && !o.isExcused(d) {
			attempts = max(attempts, d.Attempt)
		} else if d.pull.taken.from <= t {
			attempts = max(attempts, d.Attempt-1)
		}
	}
	return attempts+o.unseenAttempts(span{o.earliestDue(j), t}) >= o.queue.maxAttempts
}

// isExcused reports whether the delivery certainly does not count towards max_attempts. That is the case if the worker
// announced its stop before it lost the job, and the queue's settings exempt such attempts.
func (o *oracle) isExcused(d *delivery) bool {
	// No response shows when the agent noticed the end of the session, so allow it the time of a slow call.
	noticed := d.pull.lostAt + slowCallThreshold
	return d.pull.announced && o.queue.maxAttempts >= protectedAttempts && o.queue.timeout == 0 &&
		!o.overlapsFault(span{d.pull.taken.from, noticed}) && noticed < d.pull.taken.from+o.queue.ackWait/2
}

// unseenAttempts returns an upper bound on how often the leader can have handed out a job during s without the app
// receiving it. An agent can lose the jobs that it has requested in a fault, or when the leader's response is late.
func (o *oracle) unseenAttempts(s span) (n int) {
	for _, f := range o.faults {
		if s.overlaps(span{f.from, f.to + maxParkTime}) {
			n++
		}
	}
	for _, p := range o.pulls {
		if (!o.isSingleTry(p.call) || p.to-p.from >= o.timeLimit(p)) && p.requestSpan().overlaps(s) {
			n++
		}
	}
	return n
}

func (o *oracle) mayRemove(j *job, state api.JobState, t moment) bool {
	return slices.ContainsFunc(o.removals, func(r *removal) bool { return r.state == state && r.from <= t && o.mayAffect(r, j) })
}

// mayAffect reports whether the cancel or purge r might have ended the job.
func (o *oracle) mayAffect(r *removal, j *job) bool {
	if !r.target.matches(j) || r.effect().to < j.origin.from || o.hasExactCount(r) && (r.outcome == refused || r.count == 0) {
		return false
	}
	return r.state != api.JobPurged || o.earliestDue(j) <= r.effect().to && !o.heldDuring(j, r.effect())
}

// hasExactCount reports whether the response to a cancel or purge counts every job that the call ended. The count can
// be too low if the leader changes during the call. A confirmed cancel that reports zero jobs must be exact even then.
func (o *oracle) hasExactCount(r *removal) bool {
	return o.isSingleTry(r.call) || r.state == api.JobCancelled && r.outcome == confirmed && r.count == 0
}

// replacers returns the other jobs with the same tenant and id that might have replaced j by time t.
func (o *oracle) replacers(j *job, t moment) []*job {
	return filter(o.othersWithSameID(j), func(other *job) bool { return other.replace && other.origin.from <= t && !other.before(j) })
}

// expiry returns the earliest and the latest time at which the job's TTL can end. The range is open-ended for a retried
// dead letter, which might have its old TTL, the queue's TTL, or none.
func (o *oracle) expiry(j *job) span {
	ttl := o.queue.ttlOf(j.message)
	switch {
	case ttl == 0:
		return span{forever, forever}
	case j.parent != nil:
		return span{j.origin.from, forever}
	default:
		return span{j.storedSpan().from + ttl - rounding, j.storedSpan().to + ttl + rounding}
	}
}

// earliestDue returns the earliest time at which the job's delay can end. A job that replaces others can be due before
// its own delay ends, because it can inherit their maximum debounce wait.
func (o *oracle) earliestDue(j *job) moment {
	delay := j.delay
	if j.replace {
		for _, version := range append(o.othersWithSameID(j), j) {
			if version.maxWait > 0 && !j.before(version) {
				delay = min(delay, max(o.waitingSince(j)+version.maxWait-j.origin.from, 0))
			}
		}
	}
	return j.origin.from + delay - rounding
}

// waitingSince returns the earliest time from which the job's maximum debounce wait can be measured. That can be before
// the job's own publish, because a job continues the wait of the jobs that it replaced.
func (o *oracle) waitingSince(j *job) moment {
	since := j.origin.from
	for _, version := range o.othersWithSameID(j) {
		if j.publish.replace && !j.before(version) || j.parent != nil && version.publish == j.publish {
			since = min(since, version.origin.from)
		}
	}
	return since
}

// heldSpan returns the period in which the app certainly held the delivery. If the pull's response arrived too late to
// be sure of any period, the span is empty: its start is after its end.
func (o *oracle) heldSpan(d *delivery) span {
	hold := span{d.pull.to, o.earliestExpiry(d)}
	for _, s := range d.settlements {
		if s.result != api.Extend {
			hold.to = min(hold.to, s.from)
		}
	}
	return hold
}

// earliestExpiry returns the earliest time at which the app can lose the delivery, through a timeout, the loss of the
// agent or the end of the session.
func (o *oracle) earliestExpiry(d *delivery) moment {
	return min(d.pull.taken.from+o.timeLimit(d.pull)-rounding, o.earliestAgentLoss(d), cmp.Or(d.pull.lostAt, forever))
}

// timeLimit returns how long the app is allowed to hold a job from the given pull. It is the shorter of the pull's
// lease and the queue's timeout.
func (o *oracle) timeLimit(p *pull) time.Duration {
	return min(p.lease, cmp.Or(o.queue.timeout, longDuration))
}

// earliestAgentLoss returns the earliest time at which the agent that holds the delivery might have stopped, or might
// have been presumed dead. Only half of ack_wait counts as safe, because a busy machine can silence an agent at any
// time, and the agent's last heartbeat can be older than the pull. An announced restart takes no job from the app.
func (o *oracle) earliestAgentLoss(d *delivery) moment {
	until := d.pull.taken.from + o.queue.ackWait/2
	for _, f := range o.faults {
		holdsDelivery := f.agent == d.pull.agent || slices.ContainsFunc(d.settlements, func(s *settlement) bool { return s.result == api.Extend && s.agent == f.agent })
		if f.kind == agentStopped && holdsDelivery && f.to >= d.pull.taken.from {
			until = min(until, f.from)
		}
	}
	return until
}

// heldDuring reports whether the app certainly held a delivery of the job for the whole of s.
func (o *oracle) heldDuring(j *job, s span) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return o.heldSpan(d).covers(s) })
}

// wasSettledNonFatally reports whether the delivery certainly ended with a settlement that did not make the job a dead
// letter. An ack counts too, but an extension does not.
func (d *delivery) wasSettledNonFatally() bool {
	return slices.ContainsFunc(d.settlements, func(s *settlement) bool {
		return s.answer == api.StatusOK && s.result != api.Extend && !d.isFatal(s.result)
	})
}
