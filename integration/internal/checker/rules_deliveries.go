package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// checkTimes checks that the job is not delivered before it is due or after its TTL. If the job snoozed its tenant or
// its queue, it also checks that no job started during the snooze.
func (o *oracle) checkTimes(j *job) {
	for _, d := range j.deliveries {
		if due := o.earliestDue(j); d.pull.to < due {
			o.report(promiseNotEarly, d.pull.to, j, "was delivered at %s, and is not due before %s", formatMoment(d.pull.to), formatMoment(due))
		}
		if expired := o.expiry(j).to; d.pull.taken.from > expired && !j.mayBeInterrupted(d.pull.to) {
			o.report(promiseTTL, d.pull.to, j, "expired by %s, and was delivered at %s", formatMoment(expired), formatMoment(d.pull.to))
		}
		for _, s := range d.settlements {
			if s.scope != "" && s.answer == api.StatusOK {
				o.forbidStarts(promiseNotEarly, s.call, s.snoozed(j), o.backoff(j, s))
			}
		}
	}
}

// snoozed returns a selector for the jobs that this snooze holds back: either the whole queue or the tenant of j. The
// snooze must have a scope.
func (s *settlement) snoozed(j *job) selector {
	if s.scope == api.ScopeQueue {
		return selector{}
	}
	return selector{key: &j.key}
}

// backoff returns the period in which a confirmed nack or snooze certainly prevents the job from starting.
func (o *oracle) backoff(j *job, s *settlement) span {
	delay := o.queue.backoff
	if s.delayed || s.result == api.Unstarted {
		delay = s.delay
	}
	until := s.began + delay - rounding
	if s.scope != "" {
		until = min(until, o.earliestResume(s.snoozed(j), s.began))
	}
	for _, wake := range o.wakes {
		if wake.to >= s.began || !o.isSingleTry(wake) {
			until = min(until, wake.from)
		}
	}
	return span{s.to, until}
}

// forbidStarts reports a violation for each job that matches the target and certainly started during s. The call c is
// the pause or snooze that forbade those starts.
func (o *oracle) forbidStarts(promise string, c *call, target selector, s span) {
	for _, j := range filter(o.jobs, target.matches) {
		for _, d := range j.deliveries {
			if s.covers(d.pull.taken) {
				o.report(promise, d.pull.to, j, "was delivered at %s, despite: %s", formatMoment(d.pull.to), c.text)
			}
		}
	}
}

// returnsAttempt reports whether the job gets its attempt back.
func (in intent) returnsAttempt() bool { return in.result == api.Snooze || in.result == api.Unstarted }

// checkRedeliveries checks the attempt number of each delivery of the job, and checks each redelivery against the
// previous delivery.
func (o *oracle) checkRedeliveries(j *job) {
	var last *delivery
	for _, d := range j.deliveries {
		if d.MaxAttempts > 0 && d.Attempt > d.MaxAttempts || d.MaxAttempts < o.queue.maxAttempts {
			o.report(promiseAttempts, d.pull.to, j, "was delivered as attempt %d of %d", d.Attempt, d.MaxAttempts)
		}
		least, most, since := 1, 1, j.origin.from
		if last != nil {
			least, most, since = last.Attempt+1, last.Attempt+1, last.pull.taken.from
			if slices.ContainsFunc(last.settlements, func(s *settlement) bool { return s.returnsAttempt() && s.mayHaveApplied() }) {
				least--
			}
			if slices.ContainsFunc(last.settlements, func(s *settlement) bool {
				return s.returnsAttempt() && s.answer == api.StatusOK && s.to < o.earliestExpiry(last)
			}) {
				most--
			}
		}
		// The responses to concurrent pulls can arrive in any order.
		if slices.ContainsFunc(j.deliveries, func(other *delivery) bool { return other != d && other.pull.taken.overlaps(d.pull.taken) }) {
			least, most = 1, len(j.deliveries)
			since = j.origin.from
		}
		if most += o.unseenAttempts(span{since, d.pull.to}); d.Attempt < least || d.Attempt > most {
			o.report(promiseAttempts, d.pull.to, j, "was delivered as attempt %d at %s, and not as %d to %d", d.Attempt, formatMoment(d.pull.to), least, most)
		}
		if last != nil {
			o.checkAgainstPrevious(j, last, d)
		}
		last = d
	}
}

// checkExcuses checks the attempt limit that each delivery of the job shows. The limit must rise by one for each
// attempt that was lost in a worker's announced stop. It is allowed to rise for other lost attempts, but for no other
// reason.
func (o *oracle) checkExcuses(j *job) {
	for _, d := range j.deliveries {
		most := o.queue.maxAttempts + o.unseenAttempts(span{j.origin.from, d.pull.to})
		crashed := most > o.queue.maxAttempts
		least := o.queue.maxAttempts
		for _, earlier := range j.deliveries {
			switch {
			case earlier == d || earlier.pull.taken.from > d.pull.to:
			case o.isExcused(earlier) && earlier.pull.to < d.pull.taken.from:
				least, most = least+1, most+1
			case earlier.pull.lostAt > 0 || o.earliestAgentLoss(earlier) < d.pull.to:
				most, crashed = most+1, true
			}
		}
		// After a crash, the job might have used up its exempt attempts.
		if crashed {
			least = o.queue.maxAttempts
		}
		if o.queue.maxAttempts > 0 && (d.MaxAttempts < least || d.MaxAttempts > most) {
			o.report(promiseExcused, d.pull.to, j, "was delivered with a limit of %d attempts at %s, and not %d to %d", d.MaxAttempts, formatMoment(d.pull.to), least, most)
		}
	}
}

// checkAgainstPrevious checks that the previous delivery, last, allowed the job to be delivered again as d. The app
// must no longer hold the job, must not have acked or rejected it, and any backoff must be over.
func (o *oracle) checkAgainstPrevious(j *job, last, d *delivery) {
	if d.pull.to < min(o.heldSpan(last).to, o.heldSpan(d).to) {
		o.report(promiseOneHolder, d.pull.to, j, "was delivered again at %s, while the app had it", formatMoment(d.pull.to))
	}
	if last.pull.to >= d.pull.taken.from {
		return
	}
	for _, s := range last.settlements {
		switch {
		case s.answer != api.StatusOK || s.result == api.Extend:
		case s.result == api.Ack || s.result == api.Reject:
			o.report(promiseOneHolder, max(s.to, d.pull.to), j, "was delivered again at %s, although the %s of the delivery before is ok", formatMoment(d.pull.to), s.result)
		case s.to < d.pull.to && d.pull.to < o.backoff(j, s).to:
			o.report(promiseNotEarly, d.pull.to, j, "was delivered at %s, and backs off until %s", formatMoment(d.pull.to), formatMoment(o.backoff(j, s).to))
		}
	}
}

// checkSettlements checks that the agents recognize every delivery token, and that they do not refuse a settlement as
// expired before the delivery can have expired.
func (o *oracle) checkSettlements(j *job) {
	for _, d := range j.deliveries {
		for _, s := range d.settlements {
			repeated := slices.ContainsFunc(d.settlements, func(other *settlement) bool {
				return other != s && other.result != api.Extend && other.from <= s.to
			})
			switch {
			case s.answer == api.StatusUnknown || s.answer == api.StatusLeaseLost:
				o.report(promiseAnswers, s.to, j, "has a token that was answered %s", s.answer)
			case s.answer == api.StatusExpired && !repeated && o.inTime(d, s):
				o.report(promiseInTime, s.to, j, "was settled %v after its pull began, and the answer is %s", (s.receivedBy - d.pull.from).Round(time.Millisecond), s.answer)
			}
		}
	}
}

// inTime reports whether a settlement certainly arrived before its delivery expired. For an ack, the arrival at the
// agent that holds the job decides, no matter how late the leader learns of the ack.
func (o *oracle) inTime(d *delivery, s *settlement) bool {
	moved := slices.ContainsFunc(d.settlements, func(other *settlement) bool { return other.agent != d.pull.agent })
	restarted := slices.ContainsFunc(o.faults, func(f fault) bool {
		return f.kind != brokerFrozen && f.kind != recordFailed && f.overlaps(span{d.pull.taken.from, s.to})
	})
	return s.to < o.earliestExpiry(d) || s.result == api.Ack && !moved && !restarted && s.receivedBy < o.earliestExpiry(d) && s.to < o.earliestAgentLoss(d)
}
