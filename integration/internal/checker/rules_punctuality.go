package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// These bounds hold in virtual time, where only the network takes time.
const (
	// moverPoll is the longest time that a delayed job can take to enter its queue after it is due.
	moverPoll = 750 * time.Millisecond
	// windowSweep is the longest time that NATS can take to forget an id after its dedup_window has ended.
	windowSweep = 50 * time.Millisecond
	// wakeTime is the longest time that a ready job can take to reach a waiting pull. It allows for the round trips,
	// and for one agent that the leader wakes without result. It is far below the poll_interval, because polling would
	// otherwise hide a lost wake-up.
	wakeTime = 100 * time.Millisecond
	// recoveryTime is the longest time that a queue can take to deliver jobs again after a fault.
	recoveryTime = 20 * time.Second
)

// checkPunctual checks that no pull returns empty while the job is ready. It applies only in virtual time, and only to
// queues in which nothing else can hold a job back.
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

// checkIdleWorkers checks that no pull keeps waiting for longer than wakeTime while the job is ready. It applies only
// in virtual time, and only to jobs that nothing else can hold back.
func (o *oracle) checkIdleWorkers(j *job) {
	if !o.virtual || !j.certain || !j.unblocked && (!o.queue.punctual || j.drill) {
		return
	}
	for _, p := range o.pulls {
		if p.outcome != confirmed || o.overlapsFault(span{p.from - recoveryTime, p.to}) {
			continue
		}
		// Use the job's state from just before the pull began, because a delivery to this pull ends the wait.
		since := max(o.readyBy(j, p.taken.from-1), p.from)
		late := since + wakeTime
		deliveredInTime := slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.pull.to >= p.taken.from && d.pull.to <= late })
		if since < forever && p.to > late && !deliveredInTime && o.unfinished(j, late) {
			o.report(promiseIdleWorker, late, j, "waited beside a pull from %s until %s", formatMoment(since), formatMoment(p.to))
			return
		}
	}
}

// readyBy returns the time by which the job was certainly ready for its next attempt, given the deliveries up to time
// t. It returns forever if that time is unknown.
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

// windowEnded reports whether the dedup_window that the job opened had certainly ended at time t. It always returns
// false on the real clock, where NATS can be arbitrarily late.
func (o *oracle) windowEnded(j *job, t moment) bool {
	return o.virtual && j.storedSpan().to+o.queue.window+windowSweep < t
}
