package deadletters

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// minPurge is the fewest letters that are worth a purge, for which the server searches whole blocks.
	minPurge = 4
	// dropConcurrency is how many tenants, or single letters, are deleted at the same time.
	dropConcurrency = 16
)

// DropAll deletes listed dead letters, which must be in the order of their positions. It returns how many of them still
// existed, even after an error. It calls wait before each request that deletes.
//
// A server syncs once for each delete, but also only once for a purge. A purge cannot skip a message. So it takes only
// the letters that are the oldest of the queue or of their tenant, and the others are deleted one by one.
func (l *Letters) DropAll(ctx context.Context, queue string, letters []*Letter, wait func(context.Context)) (uint64, error) {
	d := &drop{Letters: l, queue: queue, wait: wait}
	rest, err := d.purgeOldest(ctx, l.Names.DeadPrefix(queue)+">", letters)
	if err != nil {
		return d.removed.Load(), err
	}
	var tenants [][]*Letter
	index := map[string]int{}
	for _, letter := range rest {
		if _, seen := index[letter.token]; !seen {
			index[letter.token], tenants = len(tenants), append(tenants, nil)
		}
		tenants[index[letter.token]] = append(tenants[index[letter.token]], letter)
	}
	err = inParallel(ctx, len(tenants), func(i int) (err error) {
		tenants[i], err = d.purgeOldest(ctx, l.tenantFilter(queue, tenants[i][0].token), tenants[i])
		return err
	})
	if err == nil {
		rest = slices.Concat(tenants...)
		err = inParallel(ctx, len(rest), func(i int) error { return d.deleteOne(ctx, rest[i]) })
	}
	return d.removed.Load(), err
}

// inParallel calls do for the numbers below n. It starts no further call after an error, but lets the running ones end, so
// that their deletes are counted.
func inParallel(ctx context.Context, n int, do func(i int) error) error {
	calls, stopped := errgroup.WithContext(ctx)
	calls.SetLimit(dropConcurrency)
	for i := range n {
		calls.Go(func() error {
			if err := stopped.Err(); err != nil {
				return err
			}
			return do(i)
		})
	}
	return calls.Wait()
}

// drop holds the state of one call of [Letters.DropAll].
type drop struct {
	*Letters
	queue   string
	wait    func(context.Context)
	removed atomic.Uint64
}

func (d *drop) deleteOne(ctx context.Context, letter *Letter) error {
	d.wait(ctx)
	removed, err := d.DropAt(ctx, d.queue, letter.Position)
	if removed {
		d.removed.Add(1)
	}
	return err
}

// purgeOldest purges the first letters, as far as no other message with the subject filter comes before or between them.
// It returns the remaining letters. A new message cannot be hit, because it gets a later position.
func (d *drop) purgeOldest(ctx context.Context, filter string, letters []*Letter) (rest []*Letter, _ error) {
	if len(letters) < minPurge {
		return letters, nil
	}
	stream, n := d.Names.DeadStream(d.queue), 0
	for from := uint64(1); n < len(letters); from, n = letters[n].Position+1, n+1 {
		if n > 0 && letters[n].Position == from {
			continue
		}
		next, err := d.Wire.Read(ctx, stream, wire.Look{Seq: from, Filter: filter})
		if err != nil || next == nil || next.Seq != letters[n].Position || next.Subject != letters[n].subject {
			break // a delete needs no read, so it may work despite the error
		}
	}
	if n < minPurge {
		return letters, nil
	}
	d.wait(ctx)
	purged, err := d.Wire.Purge(ctx, stream, letters[n-1].Position+1, filter)
	if _, denied := errors.AsType[*wire.NotPermittedError](err); denied || errors.Is(err, wire.ErrStoreFull) {
		return letters, nil
	}
	d.removed.Add(purged)
	d.Counters.DeadPurged.Add(purged)
	return letters[n:], err
}
