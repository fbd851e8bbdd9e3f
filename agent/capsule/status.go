package capsule

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/inflight"
)

// ErrStopped says that the capsule was stopped. Nothing was taken.
var ErrStopped = errors.New("capsule: the capsule has stopped")

// errNoAnswer is the answer to a pull that did not wait, when nobody could say whether there is something for it.
var errNoAnswer = &api.Error{Code: api.CodeBroker, Message: "NATS or a queue's leader is not answering. Try again in a moment. If this continues, run fairlead status to see why"}

// Request is one pull of an app.
type Request struct {
	// Max is the credit: the most messages the answer may hold. At least 1.
	Max int
	// Wait is how long to wait for the first message. 0 asks each queue once.
	Wait time.Duration
	// After, unless nil, is closed when the settlements that came with the pull are done. Only a take that depends on them
	// waits for it.
	After <-chan struct{}
	// Worker is the load of the pull's session; nil without a session.
	Worker *inflight.Worker
	// Slots is how many jobs the pull's session can run at once; 0 leaves that as it was. It counts until Session, that session's own
	// context, ends.
	Slots   int
	Session context.Context
}

// Status is a capsule as it is now.
type Status struct {
	api.CapsuleStatus // but for its queues
	// SuspendedUntil is until when the app comes behind others, because it died with what it got again and again; zero if it
	// did not.
	SuspendedUntil time.Time
	// Dry are queues that had nothing to give, or not enough, when they were asked last.
	Dry []string
	// Isolating is true while a worker gets no jobs, so that one which may crash it runs alone.
	Isolating bool
}
