package checker

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// checkFound checks that reads find the job, and that no complete response contains it twice. A missing job is a
// violation only in a queue that keeps a history. In other queues, it counts as evidence that the job has ended.
func (o *oracle) checkFound(j *job) {
	if missed := o.readsMissing(j); o.queue.history && len(missed) > 0 {
		last := missed[len(missed)-1]
		o.report(promiseFound, last.to, j, "is missing from %d answers, the first at %s and the last at %s", len(missed), formatMoment(missed[0].to), formatMoment(last.to))
	}
	for i, s := range j.observations {
		if i > 0 && s.complete && j.observations[i-1].read == s.read {
			o.report(promiseFound, s.to, j, "is in one answer twice, at %s", formatMoment(s.to))
			return
		}
	}
}

// checkDueTime checks the due time that reads show for a delayed job. It must be the end of the job's delay, or the end
// of its maximum debounce wait if that is sooner.
func (o *oracle) checkDueTime(j *job) {
	for _, s := range j.observations {
		if s.shown.State != api.JobDelayed || !j.certain {
			continue
		}
		switch due := s.shown.NextAt.Sub(o.began); {
		case due < o.earliestDue(j)-o.drift() || due > j.origin.to+j.delay+o.drift():
			o.report(promiseState, s.to, j, "is shown as due at %s", formatMoment(due))
		case j.maxWait > 0 && due > o.firstWaiting(j).origin.to+j.maxWait+o.drift():
			o.report(promiseLongestWait, s.to, j, "is due at %s", formatMoment(due))
		}
	}
}

// checkShownAttempts checks that the attempt count in each read of the job agrees with the job's deliveries. A read is
// allowed to include or omit an attempt that was snoozed.
func (o *oracle) checkShownAttempts(j *job) {
	for _, s := range j.observations {
		least, most := 0, 0
		for _, d := range j.deliveries {
			snoozed := slices.ContainsFunc(d.settlements, func(st *settlement) bool { return st.returnsAttempt() })
			if d.pull.to < s.from && !snoozed {
				least = max(least, d.Attempt)
			}
			if d.pull.taken.from <= s.to {
				most = max(most, d.Attempt)
			}
		}
		if o.mayBeTaken(j, s.span) {
			most++
		}
		if most += o.unseenAttempts(span{j.origin.from, s.to}); s.shown.Attempt < least || s.shown.Attempt > most {
			o.report(promiseAttempts, s.to, j, "is shown as %s after %d attempts at %s, and not %d to %d", s.shown.State, s.shown.Attempt, formatMoment(s.to), least, most)
			return
		}
	}
}

// checkStates checks that each unfinished state that a read shows for the job agrees with the rest of the history.
func (o *oracle) checkStates(j *job) {
	for _, s := range j.observations {
		if why := o.stateContradiction(j, s); why != "" {
			o.report(promiseState, s.to, j, "is shown as %s at %s, but %s", s.shown.State, formatMoment(s.to), why)
			return
		}
	}
}

// stateContradiction explains why the job cannot have been in the state that a read showed. It returns "" if the state
// is possible.
func (o *oracle) stateContradiction(j *job, s observation) string {
	state := s.shown.State
	started := func(d *delivery) bool { return d.pull.taken.from <= s.to }
	backsOff := func(d *delivery) bool {
		return slices.ContainsFunc(d.settlements, func(st *settlement) bool {
			return (st.result == api.Nack || st.result == api.Snooze) && st.answer == api.StatusOK && o.backoff(j, st).covers(s.span)
		})
	}
	switch {
	case !state.Valid():
		return "there is no such state"
	case state.Ended():
		return ""
	case state == api.JobDelayed && (j.delay == 0 || j.enteredBy() < s.from):
		return "it had entered its queue"
	case state != api.JobDelayed && s.to < o.earliestDue(j):
		return "it was not due"
	case state != api.JobRunning && o.heldDuring(j, s.span):
		return "the app had it"
	case state != api.JobRetrying && slices.ContainsFunc(j.deliveries, backsOff):
		return "it was backing off"
	case state == api.JobRunning && !slices.ContainsFunc(j.deliveries, started) && !o.mayBeTaken(j, s.span):
		return "nobody had pulled it"
	}
	return ""
}

// mayBeTaken reports whether an agent might have held the job during s without having delivered it to the app.
func (o *oracle) mayBeTaken(j *job, s span) bool {
	return slices.ContainsFunc(o.pulls, func(p *pull) bool { return p.requestSpan().overlaps(span{j.origin.from, s.to}) }) ||
		o.unseenAttempts(span{j.origin.from, s.to}) > 0
}

// checkReads checks that reads return only jobs that match their filters, and that a lookup with a wait does not return
// early while its jobs are unfinished.
func (o *oracle) checkReads() {
	for _, r := range o.reads {
		for _, shown := range r.jobs {
			named := &job{key: shown.Key, id: shown.ID, seq: shown.Seq}
			if !r.target.matches(named) || r.state != "" && shown.State != r.state {
				o.report(promiseState, r.to, nil, "the read at %s did not ask for %s", formatMoment(r.from), describe(shown))
			}
			// A wait is allowed to end early if its agent stops. It also need not wait for a job that was published
			// after it began.
			j := cmp.Or(o.bySeq(shown.Seq), o.byHandle(shown.Delayed))
			if j != nil && j.storedSpan().to < r.from && !shown.State.Ended() && r.to < r.from+r.wait-rounding && !o.overlapsFault(r.span) {
				o.report(promiseWait, r.to, j, "is %s, but the wait from %s returned at %s", shown.State, formatMoment(r.from), formatMoment(r.to))
			}
		}
	}
}

// checkAnswers reports error responses that nothing in the history justifies. It accepts errors about an unavailable
// NATS server or leader, because a busy machine can cause them at any time.
func (o *oracle) checkAnswers() {
	for _, c := range o.calls {
		switch c.code {
		case api.CodeInternal, api.CodeUnknownQueue, api.CodeUnknownCapsule, api.CodeForbidden, api.CodeMethodNotAllowed:
			o.report(promiseAnswers, c.to, nil, "%s", c.text)
		}
	}
	for _, p := range o.publishes {
		ttl := o.queue.ttlOf(p.message)
		switch {
		case p.outcome == confirmed && !p.duplicate && !p.event && p.seq == 0 && p.handle == "":
		case p.outcome != refused, p.code == api.CodeBroker, p.code == api.CodeOverloaded,
			p.code == api.CodeQueueFull && (o.queue.isBounded() || p.mayMeetShare),
			p.code == api.CodePayloadTooLarge && p.padding > o.queue.maxBytes,
			p.rerunOf > 0 && (p.code == api.CodeNotRerunnable || p.code == api.CodeUnknownJob),
			p.code == api.CodeBadRequest && ttl > 0 && ttl <= p.delay+p.to-p.from:
			continue
		}
		o.report(promiseAnswers, p.to, nil, "%s in %s", p.name, p.text)
	}
}
