package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

var (
	// ErrRevoked is the cause of a handler's context when the job was taken away from this worker. That happens if the
	// job's lease expires, the agent loses the queue's consumer lease, or the job times out or is cancelled. Another
	// worker may already be running the job.
	ErrRevoked = errors.New("client: the job was revoked")

	// ErrTimeout is the cause of a handler's context when the attempt has reached its time limit. It also matches
	// ErrRevoked.
	ErrTimeout = fmt.Errorf("%w: timeout", ErrRevoked)

	// ErrAbandoned is returned by Work when half of its handlers have ignored their time limits; see AbandonAfter. The
	// error lists their jobs. Those handlers are still running, so exit the process and let a supervisor restart it.
	ErrAbandoned = errors.New("client: abandoned handlers fill half of the worker's slots")

	// ErrUntold is returned by Work if it stopped before the agent had confirmed the results of the last jobs. Those
	// jobs are delivered again.
	ErrUntold = errors.New("client: the results of some jobs did not reach the agent")
)

// Handler runs one job. It returns nil if the job is done, or an error to retry the job after the queue's backoff. See
// also Reject, RetryAfter and Snooze. A panic counts as an error.
//
// ctx has the values of Work's context, but is not cancelled with it. While the handler runs, ctx is cancelled only if
// the job is revoked, and its cause then matches ErrRevoked. It is also cancelled after the handler has returned.
//
// A call of any [Client] with ctx waits for an agent that restarts, or that responds with 503. It is repeated only if it
// had no effect, or is safe to repeat. The wait ends with ctx or with the job, and lasts no longer than the job's lease
// or 30 seconds, whichever is more. A call does not wait for a full store, nor for another socket while the worker's own
// agent answers.
type Handler func(ctx context.Context, m *Message) error

// Middleware wraps a Handler to run code around each job. It may change the job's context, and inspect or replace the
// handler's result. [ErrSnoozed] and [ErrRejected] tell the handler's decisions from its failures.
type Middleware func(next Handler) Handler

// An Option configures Work.
type Option func(*worker)

// Use wraps the handler in middleware. The first middleware is the outermost, even across several Use options.
func Use(middleware ...Middleware) Option {
	return func(w *worker) { w.middleware = append(w.middleware, middleware...) }
}

// Lease sets how long the agent waits to hear from this worker before it returns a job to the queue. The default is the
// capsule's lease.
//
// The worker extends leases automatically, so d only decides how soon the jobs of a frozen worker are delivered again.
// The jobs of a worker that dies return at once.
func Lease(d time.Duration) Option { return func(w *worker) { w.lease = d } }

// AbandonAfter sets how long a handler may run past its job's time limit before the worker abandons it. An abandoned handler keeps
// its slot until it returns, but Work does not wait for it. Defaults to 5 seconds.
//
// Once Work's context has ended, the handler of any revoked job gets the same time to return.
func AbandonAfter(d time.Duration) Option { return func(w *worker) { w.abandonAfter = d } }

// Logger sets the logger for failed jobs and connection problems. The default is slog.Default(). Each failed attempt
// has one record, with the attributes queue, seq, kind, key and id, and with error or, if the job was revoked, reason.
// Jobs that the agent puts off during a queue's unknown_kind_grace have one record a minute for each kind.
func Logger(l *slog.Logger) Option { return func(w *worker) { w.log = l } }

// Limit makes Work return after it has run n jobs. By default there is no limit.
func Limit(n int) Option { return func(w *worker) { w.remaining = n } }

// UntilEmpty makes Work return when no job is waiting and no handler is running. Work waits for the jobs that a rate or
// a budget holds back, and for delayed jobs and schedules that are due. It does not wait for jobs that are paused or not
// due yet, nor for those that wait for another worker's job. It also leaves the jobs of a tenant whose plan allows no
// start within 90 seconds, and logs a warning for that tenant.
func UntilEmpty() Option { return func(w *worker) { w.untilEmpty = true } }

// Work pulls jobs from a capsule and calls handler for each, at most concurrency at a time. When ctx ends, it stops
// pulling, waits for the running handlers, sends their results and returns nil. If the agent does not confirm those
// results, it returns ErrUntold. A job with steps pauses before its next new [Step], so Work waits only for the steps
// that are under way. It waits only briefly for the handler of a revoked job; see AbandonAfter. If the agent stops too,
// and no other follows within ten seconds, Work revokes the running jobs. They run again, and have used no attempt.
//
// Work uses the agent at FAIRLEAD_SOCKET, or at DefaultSocket. For another agent, use [Client.Work]. To use a different
// handler for each kind of job, see Mux.
//
// The worker declares its concurrency to the agent, which allows that many jobs unless its configuration sets a limit.
//
// Work keeps reconnecting while the agent is unavailable, even at startup. It stops and returns an error that a retry
// cannot fix, such as an unknown capsule, a socket that this user may not open, or ErrAbandoned.
func Work(ctx context.Context, capsule string, concurrency int, handler Handler, options ...Option) error {
	c, err := sharedClient()
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Work(ctx, capsule, concurrency, handler, options...)
}

// Work is like the package-level function [Work], but uses the agent of c.
func (c *Client) Work(ctx context.Context, capsule string, concurrency int, handler Handler, options ...Option) error {
	if concurrency < 1 {
		return fmt.Errorf("client: the concurrency is %d, but must be at least 1", concurrency)
	}
	w := newWorker(ctx, c, capsule, concurrency, withStepResult(handler))
	for _, o := range options {
		o(w)
	}
	if n := w.buffer.perHandler; n < 0 || n > api.MaxSlots {
		return fmt.Errorf("client: the prefetch is %d, but must be from 0 to %d", n, api.MaxSlots)
	}
	if w.untilEmpty { // it must see the queues empty
		w.buffer.perHandler = 0
	}
	for _, wrap := range slices.Backward(w.middleware) {
		w.handler = wrap(w.handler)
	}
	return w.run(ctx)
}
