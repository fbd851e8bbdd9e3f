package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
)

// Observer counts deliveries. The book calls it once when a delivery begins, and once when its end is confirmed. Its methods
// are called from several goroutines at a time, with no lock held, and on the way of every message: they must return at
// once.
type Observer interface {
	// Handed tells of messages that were entered as live deliveries, before their app gets them.
	Handed(ds []Delivery)
	// Ended tells how a delivery ended, and how long it took. A delivery of a book that was closed before may never be told of.
	Ended(m *broker.Message, how Result, took Took)
}

// Took is how long a delivery that has just ended took.
type Took struct {
	Held     time.Duration // from when it was handed out
	Settling time.Duration // from when its app said what became of it; 0 when the app never did
}

// Observers passes each event to several observers, in order.
type Observers []Observer

// Handed implements Observer.
func (list Observers) Handed(ds []Delivery) {
	for _, o := range list {
		o.Handed(ds)
	}
}

// Ended implements Observer.
func (list Observers) Ended(m *broker.Message, how Result, took Took) {
	for _, o := range list {
		o.Ended(m, how, took)
	}
}

// Result is how a delivery ended.
type Result int

// The ways in which a delivery ends.
const (
	undelivered     Result = iota // of messages that go back without ever having been handed out
	Acked                         // finished by its app's ack
	AlreadyFinished               // acked, but somebody else had finished the message before
	Nacked
	Rejected
	Expired     // its lease was over
	SessionLost // its session ended
	Unwritten   // the answer with it could not be written
	Drained     // given back because the agent ended
	Snoozed
	TimedOut // it reached its time limit
	Revoked  // the lease of its queue was lost; the last one
)

var resultNames = [...]string{
	"undelivered", "ack", "already_finished", "nack", "reject", "expired", "session_lost", "unwritten", "drained", "snooze", "timeout", "revoked",
}

// String is the result's name in metrics.
func (r Result) String() string { return resultNames[r] }

// Observe sets the observer. Call it before the first Hand.
func (b *Book) Observe(o Observer) { b.observer = o }

// finalResult returns how a delivery ended, from its app's settlement and the leader's answer to it.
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

// observeEnd reports the end of a delivery to the observer. settling is when its app settled it, or 0 if it did not.
func (b *Book) observeEnd(m *broker.Message, how Result, deliveredAt, settledAt instant) {
	now := b.now()
	took := Took{Held: now - deliveredAt}
	if settledAt != 0 {
		took.Settling = max(now-settledAt, 1)
	}
	b.observer.Ended(m, how, took)
}
