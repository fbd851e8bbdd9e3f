package follow

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
)

// ErrAskAgain is returned for a query that cannot be answered yet. Nothing has failed, and the agent that sent the
// query repeats it.
var ErrAskAgain = errors.New("follow: ask again")

// Term lets other goroutines run functions on a leader's event loop, for as long as that agent leads the queue. It is
// safe for concurrent use.
type Term struct {
	Loop *loop.Loop
	Ctx  context.Context // ends with the term
}

// Post schedules f to run on the event loop. f is skipped if the term is over by then.
func (t *Term) Post(f func()) { t.After(0, f) }

// After schedules f to run on the event loop after the delay d. f is skipped if the term is over by then.
func (t *Term) After(d time.Duration, f func()) {
	t.Loop.After(d, func() {
		if t.Ctx.Err() == nil {
			f()
		}
	})
}

// Call runs f on the leader's event loop, and waits until f returns. It returns an error if this agent's leadership has
// ended. In that case f might still be running, so the caller must not touch the variables that f writes.
func (t *Term) Call(f func()) error {
	return t.Await(func(done func()) {
		f()
		done()
	})
}

// Await runs a function on the leader's event loop, and passes it a callback. It then waits until that callback is
// called. It returns an error if this agent's leadership ends first.
func (t *Term) Await(start func(done func())) error {
	over := make(chan struct{})
	t.Post(func() { start(func() { close(over) }) })
	select {
	case <-over:
		return nil
	case <-t.Ctx.Done():
		return t.Ctx.Err()
	}
}
