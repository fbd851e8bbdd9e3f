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

// underNohup is true if this process was started with SIGHUP ignored. It is evaluated at startup, because subscribing
// to SIGHUP changes the result.
var underNohup = signal.Ignored(syscall.SIGHUP)

// subscribe returns a channel that receives SIGINT, SIGTERM and SIGHUP, and a function that unsubscribes. Under nohup
// it leaves SIGHUP ignored, so that child processes ignore it too.
func subscribe() (<-chan os.Signal, func()) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !underNohup {
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals, func() { signal.Stop(signals) }
}

// reloadsUnderNohup subscribes to SIGHUP if the process runs under nohup and has a configuration file to reload.
// Otherwise the returned channel never receives. Call it after starting any child process, because children that start
// later no longer ignore SIGHUP.
func (r *runner) reloadsUnderNohup() (_ <-chan os.Signal, unsubscribe func()) {
	reloads := make(chan os.Signal, 1)
	if underNohup && r.path != "" {
		signal.Notify(reloads, syscall.SIGHUP)
	}
	return reloads, func() { signal.Stop(reloads) }
}

// untilSignal returns a context that is cancelled by the first signal from a.subscribe. The context's cause names the
// signal. Call stop to unsubscribe.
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

// duplicateSignalWindow is the time after a stop signal during which another one counts as a duplicate. Tools such as
// timeout(1) signal a process and then its group, so the process gets each signal twice.
const duplicateSignalWindow = 50 * time.Millisecond

// signalDebouncer tells a duplicate of a stop signal from a deliberate second signal, by the time between them.
type signalDebouncer struct {
	last   time.Time     // when the last signal that was not a duplicate arrived
	window time.Duration // 0 means duplicateSignalWindow
}

// isDuplicate reports whether a signal that arrives at now is within the window of the previous signal. If it is not, a
// new window starts at now.
func (d *signalDebouncer) isDuplicate(now time.Time) bool {
	duplicate := !d.last.IsZero() && now.Sub(d.last) < cmp.Or(d.window, duplicateSignalWindow)
	if !duplicate {
		d.last = now
	}
	return duplicate
}
