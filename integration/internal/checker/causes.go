package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// protectedAttempts is the least max_attempts under which a stop is excused.
const protectedAttempts = 3

// endStates are the ways in which a job can end.
var endStates = filter(api.JobStates(), api.JobState.Ended)

// mayEnd reports whether something that had begun by t can have ended the job in this way.
func (o *oracle) mayEnd(j *job, state api.JobState, t moment) bool {
	switch state {
	case api.JobDone:
		return j.maySettle(t, func(_ *delivery, result api.Result) bool { return result == api.Ack })
	case api.JobDead:
		return j.maySettle(t, (*delivery).isFatal) || o.mayExhaust(j, t)
	case api.JobCancelled:
		return o.mayRemove(j, state, t)
	}
	if o.heldDuring(j, span{t, t}) { // the other ways spare a running job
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
		return o.queue.ring && o.earliestDue(j) <= t && len(filter(o.jobs, func(other *job) bool { return other.origin.from <= t })) > o.queue.maxMessages
	}
	return false
}

// possibleEndStates returns the ways in which the job can have ended by t, and which nothing that was seen contradicts.
func (o *oracle) possibleEndStates(j *job, t moment) []api.JobState {
	if j.seenAliveAfter(t) {
		return nil
	}
	return filter(j.consistentEndStates(), func(state api.JobState) bool { return o.mayEnd(j, state, t) })
}

// unfinished reports whether the job surely had not ended by t.
func (o *oracle) unfinished(j *job, t moment) bool {
	return len(o.possibleEndStates(j, t)) == 0 && j.endedBy() > t
}

func (j *job) seenAliveAfter(t moment) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.taken.from > t }) ||
		slices.ContainsFunc(j.observations, func(s observation) bool { return s.from > t && !s.shown.State.Ended() })
}

func (j *job) maySettle(t moment, ending func(*delivery, api.Result) bool) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool {
		return slices.ContainsFunc(d.settlements, func(s *settlement) bool { return s.from <= t && s.mayHaveApplied() && ending(d, s.result) })
	})
}

// mayExhaust reports whether the job can have lost its last attempt without a settlement.
func (o *oracle) mayExhaust(j *job, t moment) bool {
	if o.queue.maxAttempts == 0 {
		return false
	}
	attempts := 0
	for _, d := range j.deliveries {
		if o.heldSpan(d).to <= t && d.pull.taken.from <= t && !d.wasRequeued() && !o.isExcused(d) {
			attempts = max(attempts, d.Attempt)
		} else if d.pull.taken.from <= t {
			attempts = max(attempts, d.Attempt-1)
		}
	}
	return attempts+o.unseenAttempts(span{o.earliestDue(j), t}) >= o.queue.maxAttempts
}

// isExcused reports whether the attempt was surely lost after an announced stop, in a queue that excuses that.
func (o *oracle) isExcused(d *delivery) bool {
	// Nothing says when the agent has noticed the end of the session.
	noticed := d.pull.lostAt + slowCallThreshold
	return d.pull.announced && o.queue.maxAttempts >= protectedAttempts && o.queue.timeout == 0 &&
		!o.overlapsFault(span{d.pull.taken.from, noticed}) && noticed < d.pull.taken.from+o.queue.ackWait/2
}

// unseenAttempts bounds how often a job can have been handed out within s without reaching the app. An agent that asks for jobs loses
// them in a fault, or when the answer is late.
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

// mayAffect reports whether the removal can have ended the job.
func (o *oracle) mayAffect(r *removal, j *job) bool {
	if !r.target.matches(j) || r.effect().to < j.origin.from || o.hasExactCount(r) && (r.outcome == refused || r.count == 0) {
		return false
	}
	return r.state != api.JobPurged || o.earliestDue(j) <= r.effect().to && !o.heldDuring(j, r.effect())
}

// hasExactCount reports whether the answer tells all that the removal did. Under a change of leader a count can be too low, but a cancel that
// counts nothing must be sure.
func (o *oracle) hasExactCount(r *removal) bool {
	return o.isSingleTry(r.call) || r.state == api.JobCancelled && r.outcome == confirmed && r.count == 0
}

// replacers returns the versions that can have replaced the job by t.
func (o *oracle) replacers(j *job, t moment) []*job {
	return filter(o.othersWithSameID(j), func(other *job) bool { return other.replace && other.origin.from <= t && !other.before(j) })
}

// expiry returns the time within which the job's TTL ends. A retried dead letter may have its old TTL, the queue's, or none.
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

// earliestDue returns the earliest time at which the job can enter its queue. A version that replaces others may inherit their longest wait.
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

// waitingSince returns the earliest time from which a longest wait can count: a version carries on the wait of those that it replaced.
func (o *oracle) waitingSince(j *job) moment {
	since := j.origin.from
	for _, version := range o.othersWithSameID(j) {
		if j.publish.replace && !j.before(version) || j.parent != nil && version.publish == j.publish {
			since = min(since, version.origin.from)
		}
	}
	return since
}

// heldSpan returns the time in which the app surely had the job. It is empty, with from above to, if the answer came too late to tell.
func (o *oracle) heldSpan(d *delivery) span {
	hold := span{d.pull.to, o.earliestExpiry(d)}
	for _, s := range d.settlements {
		if s.result != api.Extend {
			hold.to = min(hold.to, s.from)
		}
	}
	return hold
}

// earliestExpiry returns the earliest time at which the delivery can expire.
func (o *oracle) earliestExpiry(d *delivery) moment {
	return min(d.pull.taken.from+o.timeLimit(d.pull)-rounding, o.earliestAgentLoss(d), cmp.Or(d.pull.lostAt, forever))
}

// timeLimit returns how long the app surely has for a delivery of the pull.
func (o *oracle) timeLimit(p *pull) time.Duration {
	return min(p.lease, cmp.Or(o.queue.timeout, longDuration))
}

// earliestAgentLoss returns the earliest time at which the delivery's agent can have stopped, or be taken for gone. A busy machine can silence an
// agent at any time, and its last sign of life may be older than the pull, so only half of ack_wait is safe.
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

func (o *oracle) heldDuring(j *job, s span) bool {
	return slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return o.heldSpan(d).covers(s) })
}

// wasRequeued reports whether the delivery surely ended by a settlement that does not give the job up.
func (d *delivery) wasRequeued() bool {
	return slices.ContainsFunc(d.settlements, func(s *settlement) bool {
		return s.answer == api.StatusOK && s.result != api.Extend && !d.isFatal(s.result)
	})
}
