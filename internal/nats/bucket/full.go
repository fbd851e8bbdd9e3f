package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/tombstones"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A deletion is a write, which a full NATS refuses. But deleting a pause can be the only way to free storage. So the
// record is then purged, which needs no space. A watch does not report a purge, and other agents learn of it in one of
// two ways:
//
//   - While NATS is full, their own heartbeats are refused, and they check which records still exist.
//   - Once there is room, the deleting agent writes the usual marker and tombstone.

// fullStoreInterval is the least time between two checks for purged records, and between two tries to write a marker.
const fullStoreInterval = 500 * time.Millisecond

// purge deletes a record without a write, and leaves its marker to a goroutine. refusal is the error of the usual way.
func (b *Bucket) purge(ctx context.Context, key string, refusal error) error {
	cached, known := b.Get(key)
	purged, err := b.w.Purge(ctx, "KV_"+b.name, 0, "$KV."+b.name+"."+key)
	if err != nil {
		return fmt.Errorf("%w, and the record cannot be purged instead: %w", refusal, err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropPurgedLocked(cached)
	if (known || purged > 0) && b.ctx.Err() == nil {
		b.goroutines.Go(func() { b.markPurged(key) })
	}
	return nil
}

// dropPurgedLocked removes a record from the cache and notifies the subscribers, unless it has been written since.
func (b *Bucket) dropPurgedLocked(e Entry) {
	if now, ok := b.entries[e.Key]; ok && !now.Deleted && now.Revision == e.Revision {
		delete(b.entries, e.Key)
		b.notifyLocked(Entry{Key: e.Key, Revision: e.Revision, Deleted: true})
	}
}

// markPurged writes the marker and the tombstone of a purged record as soon as NATS has room. It gives up if the record
// is written again, or if the bucket stops.
func (b *Bucket) markPurged(key string) {
	for {
		revision, err := b.writeMarker(b.ctx, key, wire.ExpectLast(0))
		if err == nil { // a full NATS may refuse the tombstone, as after any deletion
			_ = b.PutTombstone(b.ctx, tombstones.NameIn(ownTable, key), tombstones.Mark{Seq: revision})
		}
		if err == nil || errors.Is(err, ErrConflict) {
			return
		}
		select {
		case <-time.After(fullStoreInterval):
		case <-b.ctx.Done():
			return
		}
	}
}

// followPurges looks for purged records whenever a write has found NATS full. It covers the prefixes that were passed
// to both [Bucket.Subscribe] and [Bucket.KeepDeleted], and runs until Stop.
func (b *Bucket) followPurges() {
	for {
		select {
		case <-b.foundFull:
		case <-b.ctx.Done():
			return
		}
		b.mu.Lock()
		followed := slices.DeleteFunc(slices.Clone(b.subs), func(s subscription) bool { return !slices.Contains(b.keptDeleted, s.prefix) })
		b.mu.Unlock()
		began := time.Now()
		for _, s := range followed {
			b.dropPurged(s.prefix)
		}
		const restFactor = 10 // long lists are requested less often
		select {
		case <-time.After(max(fullStoreInterval, restFactor*time.Since(began))):
		case <-b.ctx.Done():
		}
	}
}

// dropPurged removes the cached records under a prefix that NATS no longer has. The prefix must end with a dot.
func (b *Bucket) dropPurged(prefix string) {
	cached := b.List(prefix) // first, so that NATS's answer is newer than each of them
	if len(cached) == 0 {
		return
	}
	subjects := "$KV." + b.name + "."
	info, err := b.w.Subjects(b.ctx, "KV_"+b.name, subjects+prefix+">")
	if err != nil {
		return // the next refused write repeats the check
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range cached {
		if info.State.Subjects[subjects+e.Key] == 0 && info.State.LastSeq >= e.Revision { // a replica can be behind
			b.dropPurgedLocked(e)
		}
	}
}
