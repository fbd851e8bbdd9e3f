package checker

import (
	"net/http"
	"slices"
	"time"
)

// A leader is allowed to drop the ticks that a schedule missed during an outage. A gap between ticks counts as an
// outage if it lasts for failoverTime, or if it began at least restartGap before an agent started.
const failoverTime, restartGap = 15 * time.Second, 2 * time.Second

func (o *oracle) callsOf(ref scheduleRef, method string) []*scheduleCall {
	return filter(o.scheduleCalls, func(c *scheduleCall) bool { return c.scheduleRef == ref && c.method == method && c.outcome != refused })
}

// deletions returns the calls that might have deleted the schedule, including the erasures of its tenant.
func (o *oracle) deletions(ref scheduleRef) (calls []*call) {
	for _, c := range o.callsOf(ref, http.MethodDelete) {
		calls = append(calls, c.call)
	}
	for _, e := range o.erasures {
		if e.target.hasKey(ref.key) {
			calls = append(calls, e.call)
		}
	}
	return calls
}

// versions returns the PUT calls whose version of the schedule might have been in effect at some time during s.
func (o *oracle) versions(ref scheduleRef, s span) []*scheduleCall {
	puts, changes := o.callsOf(ref, http.MethodPut), o.deletions(ref)
	for _, put := range puts {
		changes = append(changes, put.call)
	}
	return filter(puts, func(put *scheduleCall) bool {
		return put.from <= s.to && !slices.ContainsFunc(changes, func(c *call) bool {
			return c.outcome == confirmed && put.effect().to < c.from && c.to < s.from
		})
	})
}

// exists reports whether the schedule certainly existed for the whole of s.
func (o *oracle) exists(ref scheduleRef, s span) bool {
	return slices.ContainsFunc(o.callsOf(ref, http.MethodPut), func(put *scheduleCall) bool {
		return put.outcome == confirmed && put.to < s.from &&
			!slices.ContainsFunc(o.deletions(ref), func(c *call) bool { return c.effect().overlaps(span{put.from, s.to}) })
	})
}

// addTicks adds a possible job for each tick at which a schedule might have existed. A delivery for any other tick then
// matches no job, and is reported as a violation.
func (o *oracle) addTicks() {
	var end moment
	for _, c := range o.calls {
		end = max(end, c.to)
	}
	for _, ref := range o.scheduleRefs() {
		puts := o.callsOf(ref, http.MethodPut)
		i := slices.IndexFunc(puts, func(c *scheduleCall) bool { return !c.next.IsZero() })
		if i < 0 {
			continue
		}
		tick := puts[i].next
		for tick.After(o.began) {
			tick = tick.Add(-tickInterval)
		}
		for ; tick.Sub(o.began) <= end+o.drift(); tick = tick.Add(tickInterval) {
			o.addTick(ref, tick)
		}
	}
}

// addTick adds the possible job for one tick of a schedule. The job can have the payload of any version of the schedule
// from the tick's time onwards, because the leader might read the schedule late. If a fault is near the tick, addTick
// adds a second job, and [oracle.checkTick] decides whether that repetition was allowed.
func (o *oracle) addTick(ref scheduleRef, tick time.Time) {
	at := span{tick.Sub(o.began) - o.drift(), tick.Sub(o.began) + o.drift()}
	if len(o.versions(ref, at)) == 0 {
		return
	}
	id, versions := ref.name+"@"+tick.UTC().Format(time.RFC3339Nano), o.versions(ref, span{at.from, forever})
	payloads, copies := o.payloadsOf(ref.key, id), 1
	if o.overlapsFault(span{at.from - failoverTime, at.to + failoverTime}) {
		copies = 2
	}
	for n := range copies {
		m := versions[0].version
		for _, v := range versions {
			if n < len(payloads) && v.version.payload() == payloads[n] {
				m = v.version
			}
		}
		m.id = id
		origin := &call{span: at, outcome: unknown}
		o.jobs = append(o.jobs, &job{message: m, origin: origin, publish: &publish{call: origin, request: origin, message: m},
			schedule: &ref, promised: n == 0 && o.hasPublished(ref, tick)})
	}
}

// payloadsOf returns the payload of each delivered job with the given tenant and id. It skips retried dead letters.
func (o *oracle) payloadsOf(key, id string) (payloads []string) {
	seen := map[uint64]bool{}
	for _, r := range o.retries {
		seen[r.seq] = true
	}
	for _, p := range o.pulls {
		for _, d := range p.deliveries {
			if d.Key == key && d.ID == id && !seen[d.Seq] {
				seen[d.Seq], payloads = true, append(payloads, string(d.Payload()))
			}
		}
	}
	return payloads
}

// hasPublished reports whether a response proves that the schedule published a job for the tick. The response must show
// either this tick as the last one published, or a later tick when nothing can have dropped this one.
func (o *oracle) hasPublished(ref scheduleRef, tick time.Time) bool {
	calls := filter(o.scheduleCalls, func(c *scheduleCall) bool { return c.scheduleRef == ref && !c.next.IsZero() })
	// since is the latest known time at which the schedule had no pending ticks.
	since := -forever
	for _, c := range calls {
		switch {
		case c.last.Equal(tick):
			return true
		case c.last.Before(tick) && !c.last.IsZero():
			since = max(since, c.last.Sub(o.began))
		case c.method == http.MethodPut && c.to < tick.Sub(o.began) && len(o.versions(ref, c.span)) == 1: // this call created the schedule
			since = max(since, c.from)
		}
	}
	return ref.name == plainSchedule && !o.queue.isBounded() && slices.ContainsFunc(calls, func(c *scheduleCall) bool {
		return c.last.After(tick) && o.exists(ref, span{tick.Sub(o.began) - o.drift(), c.to}) &&
			!o.mayBeOutage(span{since - o.drift(), c.to}) && !o.mayBePaused(ref, span{since - o.drift(), c.to})
	})
}

// mayBeOutage reports whether a leader might have treated the ticks during s as missed in an outage, and dropped them.
func (o *oracle) mayBeOutage(s span) bool {
	return s.to-s.from >= failoverTime || slices.ContainsFunc(o.faults, func(f fault) bool {
		return f.kind != brokerFrozen && f.kind != brokerRestarted && f.kind != recordFailed && f.overlaps(span{s.from + restartGap, s.to})
	})
}

// checkTick checks that the job does not repeat a tick that already has a job. For a schedule that skips ticks, it also
// checks that the earlier jobs had ended when this job was published.
func (o *oracle) checkTick(j *job) {
	if j.schedule == nil || j.seq == 0 {
		return
	}
	t := j.storedSpan().to
	for _, earlier := range o.jobs {
		switch {
		case earlier.schedule == nil || *earlier.schedule != *j.schedule || earlier.seq == 0 || earlier.seq >= j.seq:
		case earlier.id == j.id:
			if !slices.ContainsFunc(o.possibleEndStates(earlier, t), freesID) && !o.mayErase(earlier, t) && !o.mayForgetIDs(span{j.origin.from, t}) {
				o.report(promiseTickOnce, t, j, "repeats the tick %s of %v", j.id, earlier)
			}
		case j.schedule.name == soloSchedule && o.unfinished(earlier, t) && o.exists(*j.schedule, span{earlier.origin.from, t}):
			o.report(promiseSkipped, t, j, "of tick %s was published, although %v had not ended", j.id, earlier)
		}
	}
}

// checkSchedules checks that a request to show a schedule finds it if it certainly existed, and does not find it after
// its deletion.
func (o *oracle) checkSchedules() {
	for _, c := range o.scheduleCalls {
		switch {
		case c.outcome != confirmed || c.method != http.MethodGet:
		case c.missing && o.exists(c.scheduleRef, c.span):
			o.report(promiseSchedule, c.to, nil, "schedule %s of tenant %q is missing at %s", c.name, c.key, formatMoment(c.to))
		case !c.missing && len(o.versions(c.scheduleRef, c.span)) == 0:
			o.report(promiseSchedule, c.to, nil, "schedule %s of tenant %q is shown at %s, after its deletion", c.name, c.key, formatMoment(c.to))
		}
	}
}
