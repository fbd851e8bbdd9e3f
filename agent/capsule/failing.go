package capsule

import (
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// failingSpan is how far apart two losses are, at least, for the app to count as failing.
	failingSpan = 2 * time.Second
	// lossMergeWindow is what counts as one loss: an app that dies loses all it has at once.
	lossMergeWindow = 100 * time.Millisecond
	// baseSuspension is for how long a failing app comes behind others. It doubles each time, up to maxSuspensionDoublings times.
	baseSuspension         = 30 * time.Second
	maxSuspensionDoublings = 5
)

// failureTracker watches an app that dies with what it gets, again and again, beside an agent that is well. While it finishes
// nothing in between, it must not hold a lease, or hold others back: it counts as absent for a time, unless nobody else is
// there. A message that kills every app is not the app's fault, but others do no worse with it.
type failureTracker struct {
	losses      int       // since the app last settled something
	first       time.Time // of them
	last        time.Time
	until       time.Time // suspended; zero is not
	suspensions int       // suspensions since the app last settled something
}

// record takes in how a message left the app's hands.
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

// suspensionEnd is when the suspension ends; the zero time without one.
func (f *failureTracker) suspensionEnd(now time.Time) time.Time {
	if !f.suspended(now) {
		return time.Time{}
	}
	return f.until.Add(time.Millisecond)
}
