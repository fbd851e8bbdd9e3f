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

// underNohup is true if this process was started with SIGHUP ignored. It is read before anything subscribes to that signal.
var underNohup = signal.Ignored(syscall.SIGHUP)

// subscribe returns the signals that ask to end, and SIGHUP. Under nohup, SIGHUP stays ignored, so that children inherit that.
func subscribe() (<-chan os.Signal, func()) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !underNohup {
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals, func() { signal.Stop(signals) }
}

// reloadsUnderNohup returns the SIGHUPs that subscribe leaves out, if the agent has a file to reload. A child that is started
// afterwards does not ignore SIGHUP.
func (r *runner) reloadsUnderNohup() (_ <-chan os.Signal, unsubscribe func()) {
	reloads := make(chan os.Signal, 1)
	if underNohup && r.path != "" {
		signal.Notify(reloads, syscall.SIGHUP)
	}
	return reloads, func() { signal.Stop(reloads) }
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

// duplicateSignalWindow is how soon after a request to end another one is taken for the same. timeout(1), and whoever else signals a process and
// then its group, says everything twice.
const duplicateSignalWindow = 50 * time.Millisecond

// signalDebouncer recognizes a repeated stop signal.
type signalDebouncer struct {
	last   time.Time     // the last request
	window time.Duration // 0 is echo
}

// isDuplicate reports whether a request is the echo of the last one.
func (d *signalDebouncer) isDuplicate(now time.Time) bool {
	duplicate := !d.last.IsZero() && now.Sub(d.last) < cmp.Or(d.window, duplicateSignalWindow)
	if !duplicate {
		d.last = now
	}
	return duplicate
}
