package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// Observer is notified of deliveries, for metrics and tracing. The Book calls it once when a delivery begins, and once
// when its end is confirmed. The methods are called concurrently, with no lock held. They are on the path of every job,
// so they must return at once.
type Observer interface {
	// Handed reports new deliveries, before they are written to the app. It is not called for a delivery that is
	// adopted from another agent.
	Handed(ds []Delivery)
	// Ended reports how a delivery ended, and how long it took. It may never be called for a delivery that was still
	// open when the Book was closed.
	Ended(m *broker.Message, how Result, took Took)
}

// Took says how long a delivery lasted, and how long it took to confirm the result that the app reported.
type Took struct {
	Held     time.Duration // since the job was delivered
	Settling time.Duration // since the app settled the job; 0 if it never did
	// AckedFailure is true if the app acked the job with [api.CauseError]. The result is Nacked, but the job has ended.
	AckedFailure bool
}

// Observers passes each event to several observers, in order.
type Observers []Observer

// Handed tells each observer in turn that the deliveries have begun.
func (list Observers) Handed(ds []Delivery) {
	for _, o := range list {
		o.Handed(ds)
	}
}

// Ended tells each observer in turn that a delivery has ended.
func (list Observers) Ended(m *broker.Message, how Result, took Took) {
	for _, o := range list {
		o.Ended(m, how, took)
	}
}

// Result is how a delivery ended.
type Result int

// The ways in which a delivery ends.
const (
	undelivered     Result = iota // the job was returned without ever being delivered
	Acked                         // the app acked the job
	AlreadyFinished               // acked, but another delivery had already finished the job
	Nacked
	Rejected
	Expired     // the lease expired
	SessionLost // the session ended
	Unwritten   // the response could not be written
	Drained     // returned because the agent stopped
	Snoozed
	Unstarted // a worker has prefetched the job, and given it back
	TimedOut  // the attempt reached its time limit
	Revoked   // cancelled, moved to another agent, or the consumer lease was lost; must stay last
)

var resultNames = [...]string{
	"undelivered", "ack", "already_finished", "nack", "reject", "expired", "session_lost", "unwritten", "drained", "snooze", "unstarted", "timeout", "revoked",
}

// String returns the result's name, as used in metric labels.
func (r Result) String() string { return resultNames[r] }

// Observe sets the observer. Call it before the first Hand.
func (b *Book) Observe(o Observer) { b.observer = o }

// finalResult decides how a delivery ended, after the app has reported a result and the queue's leader has replied with
// the status st. It returns the app's result, unless the status says that the delivery had already ended in another
// way.
func finalResult(requested Result, st api.Status) Result {
	switch st {
	case api.StatusAlreadySettled:
		return AlreadyFinished
	case api.StatusExpired:
		return Expired
	case api.StatusLeaseLost, api.StatusCancelled:
		return Revoked
	}
	return requested
}

// durationsOf returns the durations of a delivery that ends now.
func (b *Book) durationsOf(e *entry) Took {
	now := b.now()
	took := Took{Held: now - e.deliveredAt}
	if e.settledAt != 0 {
		took.Settling = max(now-e.settledAt, 1)
	}
	return took
}
