package delays

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Check returns the error with which [Limited.Store] would refuse a job once the pending ones are stored. m lacks its
// payload, which has the given size. The bytes of pending are those of payloads too. Check stores nothing.
func (l Limited) Check(ctx context.Context, q *config.Queue, m *nats.Msg, payload int64, at time.Time, pending storage.Pending) error {
	d := l.delays
	g := &gate{Delays: d, queue: q.Name, stream: d.Names.DelayStream(q.Name)} // the queue's own gate belongs to its goroutine
	if err := g.measure(); err != nil {
		return d.explainNoStream(q.Name, err)
	}
	subject, err := l.schedule(q, m, payload, at, time.Now())
	if err != nil {
		return err
	}
	g.stamp(m)
	pending = pending.WithOverhead(delayedSize(m))
	store := storage.Store{
		Used:  api.Amount{Count: g.capacity.messages.used, Bytes: g.capacity.bytes.used},
		Limit: api.Amount{Count: g.capacity.messages.limit, Bytes: g.capacity.bytes.limit},
	}.After(pending)
	if err := l.checkTenant(ctx, q, subject, store, pending); err != nil {
		return err
	}
	g.capacity.messages.used, g.capacity.bytes.used = store.Used.Count, store.Used.Bytes
	return g.capacity.checkFits(delayedSize(m)+payload, time.Until(at))
}

// checkTenant is the part of [Limited.Check] that concerns the tenant's own limits. store includes the pending jobs.
func (l Limited) checkTenant(ctx context.Context, q *config.Queue, job names.Delayed, store storage.Store, pending storage.Pending) error {
	if l.limit != 0 && store.IsCrowded() && l.delays.Meter(q.Name).RefusalAfter(ctx, job.Token, pending, l.limit) != nil {
		return &FullError{Limit: wire.FullShare}
	}
	limit := q.Limits.MaxDelayedPerKey
	if limit == 0 || store.Used.Count < limit {
		return nil
	}
	held, err := l.delays.countOf(ctx, q.Name, job.Token)
	if err == nil && int64(held)+pending.Own.Count >= limit {
		return &FullError{Limit: LimitPerKey}
	}
	return err
}
