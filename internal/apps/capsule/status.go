package capsule

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// ErrStopped is returned by Pull after the capsule has stopped. No job was fetched.
var ErrStopped = errors.New("capsule: the capsule has stopped")

// errNoAnswer is returned for a pull without a wait if a queue's leader did not reply in time, so it is unknown whether
// there are jobs.
var errNoAnswer = &api.Error{Code: api.CodeBroker, Message: "NATS or a queue's leader is not answering. Try again in a moment. If this continues, run fairlead status to see why"}

// Request holds the parameters of an app's pull.
type Request struct {
	// Max is the most jobs that the pull may return. It is at least 1.
	Max int
	// Wait is how long to wait for the first job. With 0, each queue is polled once.
	Wait time.Duration
	// After, if not nil, is closed when the settlements that were sent with the pull are done. The capsule waits for it
	// only if those settlements could affect which jobs it gets.
	After <-chan struct{}
	// Acks is not nil if all those settlements are acks that are queued ahead of any later take. The capsule flushes
	// them once it has had the chance to add its take, so that both share a journal record.
	Acks interface{ Flush() }
	// Worker tracks the jobs that the pull's worker process is running. It is nil if the pull has no session.
	Worker *inflight.Worker
	// Slots is how many jobs the pull's session can run at once, or 0 to keep the previous value. It applies until the
	// context in Session ends. That context identifies the session, so set it on every pull that has one.
	Slots   int
	Session context.Context
	// Handlers, unless it is nil, says how many of the session's slots are held by handlers whose deliveries have ended.
	Handlers interface{ Overdue() int }
	// Number, unless it is 0, is the pull's place among those of its session, which must have declared its slots. The
	// capsule fills such pulls in the order of their numbers. Response must then end when the pull's response is written.
	Number   uint64
	Response context.Context
}

// Status is a snapshot of a capsule's state.
type Status struct {
	api.CapsuleStatus // its Queues field is not set
	// SuspendedUntil is when the app stops being ranked behind other consumers for crashing repeatedly. It is zero if
	// the app is not suspended.
	SuspendedUntil time.Time
	// Dry lists the queues that were empty, or had fewer jobs than requested, when they were last polled.
	Dry []string
	// Slowed lists the queues from which the capsule takes only an occasional job, because it is failing.
	Slowed []string
	// Isolating is true while a worker gets no new jobs, so that a job that may crash it can run alone.
	Isolating bool
	// LastDelivery is when a worker last got a job. It is zero if none has.
	LastDelivery time.Time
}
