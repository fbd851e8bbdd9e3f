package delays

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// WakeRetries moves the retries that frameworks have scheduled into their queue now. They must have the given token
// (the tenant's encoded key) and handle; "*" matches any value. It returns how many jobs it has moved, and how many stay
// delayed because the queue has no room for them.
//
// Any agent may call it beside the queue's mover, because the leader admits only one copy of each job. For the same
// reason, it is safe to repeat after an error.
func (d *Delays) WakeRetries(ctx context.Context, def config.Queue, token, handle string) (woken, refused int, err error) {
	retries, err := d.listRetries(ctx, def.Name, token, handle)
	if err != nil {
		return 0, 0, err
	}
	m := d.newMover(def.Name, def, new(stall))
	for batch := range slices.Chunk(retries, batchSize) {
		moved, err := m.move(ctx, def, batch)
		if err != nil {
			return woken, refused, err
		}
		for i := range moved {
			switch t := &moved[i]; {
			case t.isActive():
				woken++
			case errors.Is(t.err, wire.ErrQueueFull), errors.Is(t.err, wire.ErrTooLarge):
				refused++
			case t.err != nil:
				return woken, refused, t.err
			}
		}
	}
	return woken, refused, nil
}

// listRetries returns the matching retries that are still scheduled, the earliest first, as jobs that are due now.
func (d *Delays) listRetries(ctx context.Context, queue, token, handle string) (retries []pick, err error) {
	filter := names.Delayed{Class: "*", Token: token, Handle: handle}.Subject()
	err = d.forEachListed(ctx, queue, filter, allPages, func(job names.Delayed) {
		if names.IsRetryHandle(job.Handle) {
			job.At = time.Time{}
			retries = append(retries, pick{Delayed: job})
		}
	})
	if errors.Is(err, wire.ErrStreamMissing) {
		return nil, nil
	}
	slices.SortFunc(retries, func(a, b pick) int { return strings.Compare(a.Handle, b.Handle) })
	return slices.Compact(retries), err // the pages of a listing overlap
}
