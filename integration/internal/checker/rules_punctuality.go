package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// These bounds hold in virtual time, where only the network takes time.
const (
	// moverPoll is how long after its due time a delayed job enters its queue at the latest.
	moverPoll = 750 * time.Millisecond
	// windowSweep is how long after its dedup_window NATS forgets an id at the latest.
	windowSweep = 50 * time.Millisecond
	// wakeTime is how long a waiting pull and a ready job need to meet. It covers the round trips, and one member that is woken in vain.
	// It is far below the poll_interval, which would hide a lost wake-up.
	wakeTime = 100 * time.Millisecond
	// recoveryTime is how long after a fault the queue serves again at the latest.
	recoveryTime = 20 * time.Second
)

// checkPunctual wants no pull to come back empty while a job is ready. It judges only queues in which nothing else holds a job back.
func (o *oracle) checkPunctual(j *job) {
	if !o.virtual || !o.queue.punctual || !j.certain || j.drill {
		return
	}
	for _, p := range o.pulls {
		if p.outcome != confirmed || len(p.deliveries) > 0 || o.overlapsFault(span{p.from - recoveryTime, p.to}) {
			continue
		}
		if ready := o.readyBy(j, p.to); ready < p.from && o.unfinished(j, p.to) {
			o.report(promisePunctual, p.to, j, "was ready by %s, but a pull at %s got nothing", formatMoment(ready), formatMoment(p.from))
			return
		}
	}
}

// checkIdleWorkers reports a pull that has waited beside the job for longer than wakeTime. It judges only jobs that nothing holds back.
func (o *oracle) checkIdleWorkers(j *job) {
	if !o.virtual || !j.certain || !j.unblocked && (!o.queue.punctual || j.drill) {
		return
	}
	for _, p := range o.pulls {
		if p.outcome != confirmed || o.overlapsFault(span{p.from - recoveryTime, p.to}) {
			continue
		}
		// The pull's own delivery ends the wait, so the job is judged as it was just before the pull began.
		since := max(o.readyBy(j, p.taken.from-1), p.from)
		late := since + wakeTime
		deliveredInTime := slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.to >= p.taken.from && d.pull.to <= late })
		if since < forever && p.to > late && !deliveredInTime && o.unfinished(j, late) {
			o.report(promiseIdleWorker, late, j, "waited beside a pull from %s until %s", formatMoment(since), formatMoment(p.to))
			return
		}
	}
}

// readyBy returns when the job surely became available for the attempt that is next at t, or forever.
func (o *oracle) readyBy(j *job, t moment) moment {
	earlier := filter(j.deliveries, func(d *delivery) bool { return d.pull.taken.from <= t })
	switch {
	case len(earlier) > 0:
		settlements := earlier[len(earlier)-1].settlements
		i := slices.IndexFunc(settlements, func(s *settlement) bool { return s.result == api.Nack && s.delayed && s.answer == api.StatusOK })
		if i < 0 {
			return forever
		}
		return settlements[i].to + settlements[i].delay + rounding
	case j.delay == 0:
		return j.origin.to
	case j.maxWait > 0:
		return min(j.origin.to+j.delay, max(o.firstWaiting(j).origin.to+j.maxWait, j.origin.to)) + moverPoll + rounding
	default:
		return j.origin.to + j.delay + moverPoll + rounding
	}
}

// windowEnded reports whether the dedup_window that the job opened was surely over at t. On the real clock, NATS may be late by any time.
func (o *oracle) windowEnded(j *job, t moment) bool {
	return o.virtual && j.storedSpan().to+o.queue.window+windowSweep < t
}
