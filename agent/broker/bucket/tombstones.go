package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/tombstones"
)

const (
	// ownTable is the table of tombstones for the bucket's own records.
	ownTable = "bucket"
	// In a bucket with a size, tombstones grow only while they take less than the first share of it, and all records less than the second.
	// The second is below the share at which new settings of tenants are refused, so that deleting some makes room for others.
	tombstonesShare, usedShare = 0.125, 0.7
	// recordOverhead is about what NATS stores with a record, besides its key and value.
	recordOverhead = 100
	// tombstoneTries bounds the writes of a tombstone while others change its record. tombstonePause lets the mirror catch up.
	tombstoneTries, tombstonePause = 50, 20 * time.Millisecond
)

// KeepDeleted makes deletions under these prefixes outlast a crash of NATS; see package tombstones. Call it before [Bucket.Start].
func (b *Bucket) KeepDeleted(prefixes ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keptDeleted = append(b.keptDeleted, prefixes...)
}

func (b *Bucket) keepsDeletedLocked(key string) bool {
	return slices.ContainsFunc(b.keptDeleted, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Delete removes a record.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	revision, err := b.writeMarker(ctx, key, nats.Header{})
	b.mu.Lock()
	needsTombstone := b.keepsDeletedLocked(key)
	b.mu.Unlock()
	if err != nil || !needsTombstone {
		return err
	}
	return b.PutTombstone(ctx, tombstones.NameIn(ownTable, key), tombstones.Mark{Seq: revision})
}

// writeMarker writes the marker of a deletion, under the condition that h has.
func (b *Bucket) writeMarker(ctx context.Context, key string, h nats.Header) (uint64, error) {
	h["KV-Operation"], h[headers.TTL] = []string{"DEL"}, []string{markerTTL.String()}
	return b.write(ctx, key, nil, h)
}

// PutTombstone records that all messages of a name up to a mark are deleted. If the bucket is short of room, the tombstone takes the
// place of an older one, or is left out: a deletion must still work then.
func (b *Bucket) PutTombstone(ctx context.Context, name tombstones.Name, upTo tombstones.Mark) (err error) {
	grow := b.hasRoomForTombstones(ctx)
	for range tombstoneTries {
		old, exists := b.Get(name.Key)
		if !exists {
			old = Entry{}
		}
		record := name.Add(old.Value, upTo, grow)
		if len(record) == 0 {
			return nil
		}
		if _, err = b.Swap(ctx, name.Key, record, old.Revision); !errors.Is(err, ErrConflict) {
			break
		}
		time.Sleep(tombstonePause)
	}
	if errors.Is(err, wire.ErrQueueFull) || errors.Is(err, wire.ErrStoreFull) {
		return nil
	}
	return err
}

func (b *Bucket) hasRoomForTombstones(ctx context.Context) bool {
	used, size, err := b.Usage(ctx)
	if err != nil || size == 0 { // after an error, the write reports what is wrong with the bucket
		return true
	}
	taken := 0
	for _, e := range b.List(tombstones.Prefix) {
		taken += len(e.Key) + len(e.Value) + recordOverhead
	}
	return float64(taken) < tombstonesShare*float64(size) && float64(used) < usedShare*float64(size)
}

// Revived reports whether a message of a name was deleted, as far as the mirror knows.
func (b *Bucket) Revived(name tombstones.Name, m tombstones.Mark) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return name.Covers(b.entries[name.Key].Value, m)
}

// looksRevived reports whether a tombstone in the mirror covers a record.
func (b *Bucket) looksRevived(e Entry) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.looksRevivedLocked(e)
}

func (b *Bucket) looksRevivedLocked(e Entry) bool {
	if e.Deleted || !b.keepsDeletedLocked(e.Key) {
		return false
	}
	name := tombstones.NameIn(ownTable, e.Key)
	return name.Covers(b.entries[name.Key].Value, tombstones.Mark{Seq: e.Revision})
}

// hideIfRevivedLocked turns a record into the marker of its deletion if a tombstone covers it, and reports whether it did.
func (b *Bucket) hideIfRevivedLocked(e *Entry) bool {
	if !b.looksRevivedLocked(*e) {
		return false
	}
	e.Value, e.Deleted = nil, true
	b.revived = append(b.revived, *e)
	return true
}

// queueStaleMarker has a marker written again that should have expired long ago. It was revived too, and no longer expires. Its key may be
// that of an erased tenant.
func (b *Bucket) queueStaleMarker(e Entry, stored time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.Deleted && time.Since(stored) > 2*markerTTL && b.keepsDeletedLocked(e.Key) {
		b.revived = append(b.revived, e)
	}
}

// deleteRevivedLocked ends a snapshot. A record arrives before its tombstone, so it checks all records again. It then deletes the revived
// ones in NATS, for the sake of older agents and of erasures. All agents may try that, and the next snapshot repeats what has failed.
func (b *Bucket) deleteRevivedLocked() {
	for key, e := range b.entries { // order does not matter: the records are independent
		if b.hideIfRevivedLocked(&e) {
			b.entries[key] = e
			b.notifyLocked(e)
		}
	}
	revived := b.revived
	b.revived = nil
	if len(revived) == 0 {
		return
	}
	b.log.Info("NATS has brought deleted records back after a crash; deleting them again", "records", len(revived))
	b.goroutines.Go(func() {
		for _, e := range revived {
			if _, err := b.writeMarker(b.ctx, e.Key, wire.ExpectLast(e.Revision)); err != nil && !errors.Is(err, ErrConflict) {
				return
			}
		}
	})
}
