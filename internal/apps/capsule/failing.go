package capsule

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// failingSpan is the minimum time between the first and the latest loss of jobs for an app to count as failing.
	failingSpan = 2 * time.Second
	// lossMergeWindow is the time within which lost jobs count as a single loss, because a crashing app loses all of
	// its jobs at once.
	lossMergeWindow = 100 * time.Millisecond
	// baseSuspension is how long a failing app is first ranked behind other consumers. The time doubles with each
	// further suspension, at most maxSuspensionDoublings times.
	baseSuspension         = 30 * time.Second
	maxSuspensionDoublings = 5
)

// failureTracker detects an app that crashes repeatedly without reporting any job's result, while its agent stays
// healthy. Such an app must not keep other consumers from a queue, either by being its exclusive consumer or by having
// a higher consumer priority. The app is therefore suspended: it counts as absent for a while, unless there is no other
// consumer. If the cause is a job that crashes every app, the suspension is unfair but harmless.
type failureTracker struct {
	losses      int       // losses since the last settlement or suspension
	first       time.Time // when the first of these losses happened
	last        time.Time
	until       time.Time // when the suspension ends; zero if there is none
	suspensions int       // suspensions since the app last settled a job
}

// record updates the tracker with the way in which a delivery ended. An ack, nack, reject or snooze from the app resets
// the tracker. If the app instead loses jobs repeatedly over at least failingSpan, it is suspended, which means that it
// counts as absent for a while.
func (f *failureTracker) record(how queue.Result, now time.Time) {
	switch how {
	case queue.Ack, queue.Nack, queue.Reject, queue.Snooze:
		*f = failureTracker{}
	case queue.Lost:
		if f.suspended(now) || f.losses > 0 && now.Sub(f.last) < lossMergeWindow {
			return
		}
		if f.losses == 0 {
			f.first = now
		}
		f.losses++
		f.last = now
		if f.losses > 1 && now.Sub(f.first) >= failingSpan {
			f.until = now.Add(baseSuspension << f.suspensions)
			f.suspensions = min(f.suspensions+1, maxSuspensionDoublings)
			f.losses = 0
		}
	}
}

func (f *failureTracker) suspended(now time.Time) bool { return now.Before(f.until) }

// suspensionEnd returns a time just after the current suspension ends, or the zero time if the app is not suspended.
func (f *failureTracker) suspensionEnd(now time.Time) time.Time {
	if !f.suspended(now) {
		return time.Time{}
	}
	return f.until.Add(time.Millisecond)
}
