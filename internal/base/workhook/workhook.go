// Package workhook lets "fairlead work --url" steer the Go client's worker. The hook travels in the context of
// client.Work, so that it is no part of the client's API.
package workhook

import (
	"context"
	"errors"
)

// ErrUnstarted marks the result of a handler that has not begun its job. That job does not count towards client.Limit.
var ErrUnstarted = errors.New("the job was not sent")

// A Supervisor runs beside a worker until ctx ends, and decides when the worker may pull. At first it may not.
// allowPulls(false) also ends the open pulls, although they can still bring jobs that were on their way. Any goroutine may
// call allowPulls, and the call takes effect before that of any handler which returns later.
type Supervisor func(ctx context.Context, allowPulls func(bool))

type (
	supervisorKey struct{}
	leaseKey      struct{}
)

// WithSupervisor returns a context with which client.Work runs under s.
func WithSupervisor(ctx context.Context, s Supervisor) context.Context {
	return context.WithValue(ctx, supervisorKey{}, s)
}

// SupervisorOf returns the supervisor in ctx, or nil.
func SupervisorOf(ctx context.Context) Supervisor {
	s, _ := ctx.Value(supervisorKey{}).(Supervisor)
	return s
}

// WithLease returns a handler's context for which [Lease] returns lease.
func WithLease(ctx, lease context.Context) context.Context {
	return context.WithValue(ctx, leaseKey{}, lease)
}

// Lease returns a context that lasts for as long as the job of a supervised handler may still hold its slot. After a timeout
// or a cancellation, that is one lease longer than ctx. Outside a supervised worker, Lease returns ctx.
func Lease(ctx context.Context) context.Context {
	if lease, ok := ctx.Value(leaseKey{}).(context.Context); ok {
		return lease
	}
	return ctx
}
