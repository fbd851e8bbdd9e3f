package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// subscribe returns the signals that ask to end, and SIGHUP.
func subscribe() (<-chan os.Signal, func()) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	return signals, func() { signal.Stop(signals) }
}

// untilSignal returns a context that ends at the first signal, which is its cause.
func (a *app) untilSignal(ctx context.Context) (_ context.Context, stop func()) {
	signals, unsubscribe := a.subscribe()
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case s := <-signals:
			cancel(fmt.Errorf("interrupted by a signal: %s", s))
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-watched
		unsubscribe()
	}
}

// echo is how soon after a request to end another one is taken for the same. timeout(1), and whoever else signals a process and
// then its group, says everything twice.
const echo = 50 * time.Millisecond

// echoes recognizes a repeated stop signal.
type echoes struct {
	last   time.Time     // the last request
	window time.Duration // 0 is echo
}

// is reports whether a request is the echo of the last one.
func (e *echoes) is(now time.Time) bool {
	again := !e.last.IsZero() && now.Sub(e.last) < cmp.Or(e.window, echo)
	if !again {
		e.last = now
	}
	return again
}
