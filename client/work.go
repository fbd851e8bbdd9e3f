package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

var (
	// ErrRevoked is the cause of a handler's context that ended because its message is not this worker's any more: its lease
	// ended, the agent lost that of the queue, it reached its time limit, or it was cancelled. Somebody else may work on it by now.
	ErrRevoked = errors.New("client: the job was revoked")

	// ErrTimeout is the cause of a handler's context that ended at the attempt's time limit. It matches ErrRevoked too.
	ErrTimeout = fmt.Errorf("%w: timeout", ErrRevoked)

	// ErrAbandoned is returned by Work when half of its handlers have ignored their time limits; see AbandonAfter. The error names
	// their jobs. Those handlers still run: exit, so that a supervisor restarts the process.
	ErrAbandoned = errors.New("client: abandoned handlers fill half of the worker's slots")

	// ErrUntold is returned by Work when the agent could not be told what became of the last messages: these are delivered again.
	ErrUntold = errors.New("client: the results of some jobs did not reach the agent")
)

// Handler works on one message. It returns nil when the message is done, and an error to have it tried again after the queue's
// backoff; see Reject, RetryAfter and Snooze. A panic is a failure of that message. ctx has the values of Work's context, but does not
// end with it: it ends when the message was revoked, and ErrRevoked is its cause.
type Handler func(ctx context.Context, m *Message) error

// Middleware wraps a Handler: it runs around each job, may change its context, and sees and may replace its result.
type Middleware func(next Handler) Handler

// An Option changes what Work does.
type Option func(*worker)

// Use puts middleware around the handler. The first is the outermost, also over several calls of Use.
func Use(middleware ...Middleware) Option {
	return func(w *worker) { w.middleware = append(w.middleware, middleware...) }
}

// Lease has the agent give each message back after d without a word from this worker. The worker extends leases by itself, so
// d says how soon others get the work of one that hangs; one that dies gives its work back at once. Defaults to the capsule's.
func Lease(d time.Duration) Option { return func(w *worker) { w.lease = d } }

// AbandonAfter sets how long a handler may run past its job's time limit before the worker abandons it. An abandoned handler keeps
// its slot until it returns, but Work does not wait for it. Defaults to 5 seconds.
func AbandonAfter(d time.Duration) Option { return func(w *worker) { w.abandonAfter = d } }

// Logger says where to log failed messages and an agent that is away. Defaults to slog.Default().
func Logger(l *slog.Logger) Option { return func(w *worker) { w.log = l } }

// Limit has Work end after n messages. Defaults to no limit.
func Limit(n int) Option { return func(w *worker) { w.remaining = n } }

// UntilEmpty has Work end when nothing waits and no handler runs. Messages that wait for their time do not count.
func UntilEmpty() Option { return func(w *worker) { w.untilEmpty = true } }

// Work takes messages from a capsule and runs handler for each, at most concurrency at a time, until ctx ends. Then it takes
// nothing more, lets the running handlers finish, tells the agent the results, and returns nil. The agent is the one at
// FAIRLEAD_SOCKET, or at DefaultSocket; for another use Client.Work. For one handler for each kind of job, see Mux.
//
// The worker declares its concurrency to the agent, so that many jobs run unless the agent's configuration sets a limit.
//
// It comes back by itself when the agent is away, also at the start. It ends early with an error that no waiting mends: an
// unknown capsule, a socket that this user may not open, or ErrAbandoned.
func Work(ctx context.Context, capsule string, concurrency int, handler Handler, options ...Option) error {
	c, err := sharedClient()
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Work(ctx, capsule, concurrency, handler, options...)
}

// Work is as the function Work, with the agent of c.
func (c *Client) Work(ctx context.Context, capsule string, concurrency int, handler Handler, options ...Option) error {
	if concurrency < 1 {
		return fmt.Errorf("client: the concurrency is %d, but must be at least 1", concurrency)
	}
	w := newWorker(ctx, c, capsule, concurrency, handler)
	for _, o := range options {
		o(w)
	}
	for _, wrap := range slices.Backward(w.middleware) {
		w.handler = wrap(w.handler)
	}
	return w.run(ctx)
}
