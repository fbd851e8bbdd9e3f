package client

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/workhook"
)

// startSupervisor runs the worker's supervisor, if it has one, until ctx ends. See [workhook.Supervisor].
func (w *worker) startSupervisor(ctx context.Context) {
	w.allowPulls(true)
	if w.supervisor == nil {
		return
	}
	w.allowPulls(false)
	w.calls.Go(func() {
		w.supervisor(ctx, func(allowed bool) { w.post(func() { w.allowPulls(allowed) }) })
	})
}

// allowPulls lets the worker pull, or ends its open pulls and keeps it from starting others.
func (w *worker) allowPulls(allowed bool) {
	switch {
	case !allowed:
		w.hangUp()
	case w.allowedCtx == nil || w.allowedCtx.Err() != nil:
		w.allowedCtx, w.hangUp = context.WithCancel(w.pullCtx)
	}
}

// hasReachedLimit reports whether the worker will pull no more jobs. A supervised handler may still give its job back.
func (w *worker) hasReachedLimit() bool {
	return w.remaining == 0 && len(w.buffer.waiting) == 0 && (w.supervisor == nil || w.running == 0)
}

// callSupervised calls the handler of a supervised worker, with the context that [workhook.Lease] describes.
func (w *worker) callSupervised(ctx context.Context, j *job, m *Message) error {
	length := time.Until(j.Deadline)
	lease, end := context.WithCancel(context.Background())
	defer end()
	defer context.AfterFunc(j.ctx, func() {
		if j.revoked == api.RevokedTimeout || j.revoked == api.RevokedCancelled { // the event loop sets it once, before it ends j.ctx
			sleep(lease, length)
		}
		end()
	})()
	err := w.handler(workhook.WithLease(ctx, lease), m)
	j.unstarted = errors.Is(err, workhook.ErrUnstarted)
	return err
}
