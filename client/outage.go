package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// socketLag is how long a socket may stay silent while the worker's own agent answers. An agent opens and closes its
// sockets one after another.
const socketLag = time.Second

// isOutage reports whether err means that the agent did not respond, responded with 503 or 504, or could not check the
// delivery.
func isOutage(err error) bool {
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		status := refusal.Code.HTTPStatus()
		return status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout || refusal.Code == api.Code(api.StatusUnavailable)
	}
	return IsRetryable(err)
}

// unreadError marks the error of a request that the agent has not read, so that it had no effect.
type unreadError struct{ error }

func (e unreadError) Unwrap() error { return e.error }

// hadNoEffect reports whether the call that has met the outage err certainly changed nothing.
func hadNoEffect(err error) bool {
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		return refusal.Code.HTTPStatus() == http.StatusServiceUnavailable
	}
	_, unread := errors.AsType[unreadError](err)
	return unread || errors.Is(err, ErrNoAgent)
}

// mayRepeat reports whether a running job should repeat a call that has failed with err. safe says that the call may
// take effect twice.
func mayRepeat(err error, safe bool) bool {
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Reason != "" {
		return false // a full store gets its room from jobs that end
	}
	return isOutage(err) && (safe || hadNoEffect(err))
}

// outlast returns the error of call. If ctx belongs to a running job, it first repeats call through an outage, as far
// as mayRepeat allows. If a context ends that wait, the error wraps both its cause and the error of the outage.
func (c *Client) outlast(ctx context.Context, safe bool, call func() error) error {
	outage := call()
	if outage == nil {
		return nil
	}
	d := deliveryOf(ctx)
	if d == nil || !mayRepeat(outage, safe) {
		return outage
	}
	held, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(d.held, func() { cancel(context.Cause(d.held)) })()
	began := time.Now()
	ownAgentAway := began
	for pause := minBackoff; d.stillWaits(time.Since(began)) && time.Since(ownAgentAway) < socketLag; pause = nextBackoff(pause) {
		if sleep(held, jitter(pause)); held.Err() != nil {
			return fmt.Errorf("%w (%w)", outage, context.Cause(held))
		}
		err := call()
		switch {
		case err != nil && ctx.Err() != nil && !hadNoEffect(outage):
			return fmt.Errorf("%w (%w)", outage, context.Cause(ctx))
		case !mayRepeat(err, safe):
			return err
		case hadNoEffect(outage): // an unknown outcome stays unknown
			outage = err
		}
		if !errors.Is(err, ErrNoAgent) || !d.isServedElsewhere(held, c) {
			ownAgentAway = time.Now()
		}
	}
	return outage
}

// stillWaits reports whether a call that has waited for the given time should go on waiting. A stopping worker gives up
// early, because the agent may have stopped for good, and a supervisor is waiting.
func (d *delivery) stillWaits(waited time.Duration) bool {
	if waited >= flushTimeout && d.stopping != nil && d.stopping.Err() != nil {
		d.gaveUp.Store(true)
	}
	return waited < d.patience && !d.gaveUp.Load()
}

// isServedElsewhere reports whether the job's own agent listens on another socket than that of c. If c then finds no
// agent, its address is wrong, and waiting will not help.
func (d *delivery) isServedElsewhere(ctx context.Context, c *Client) bool {
	if d.client == nil || d.client.Socket() == c.Socket() {
		return false
	}
	probe, err := d.client.dial(ctx)
	if err == nil {
		_ = probe.Close()
	}
	return err == nil
}
