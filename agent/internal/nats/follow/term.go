package follow

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/loop"
)

// ErrAskAgain ends a query that cannot be answered yet. Nothing has failed, and its agent repeats it.
var ErrAskAgain = errors.New("follow: ask again")

// Term gives other goroutines access to a leader's loop, for as long as that leader's term lasts. It is safe for several goroutines.
type Term struct {
	Loop *loop.Loop
	Ctx  context.Context // ends with the term
}

// Post calls f on the loop, unless the term is over by then.
func (t *Term) Post(f func()) { t.After(0, f) }

// After is Post after a pause.
func (t *Term) After(d time.Duration, f func()) {
	t.Loop.After(d, func() {
		if t.Ctx.Err() == nil {
			f()
		}
	})
}

// On calls f on the loop and waits for it. It fails if the term is over; the caller must then leave alone what f writes.
func (t *Term) On(f func()) error {
	return t.Await(func(done func()) {
		f()
		done()
	})
}

// Await calls start on the loop, and waits until done is called or the term is over.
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
