package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/tombstones"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// ownTable is the table of tombstones for the bucket's own records.
	ownTable = "bucket"
	// In a bucket with a size limit, tombstones grow only while they use less than tombstonesShare of the limit, and
	// all records use less than usedShare. usedShare is below the share at which new tenant settings are refused, so
	// that deleting some settings makes room for others.
	tombstonesShare, usedShare = 0.125, 0.7
	// recordOverhead is about what NATS stores with a record, besides its key and value.
	recordOverhead = 100
	// tombstoneTries limits the tries to write a tombstone while other agents change its record. tombstonePause is the
	// time between two tries, in which the cache catches up.
	tombstoneTries, tombstonePause = 50, 20 * time.Millisecond
)

// KeepDeleted protects deletions against a crash of NATS, which can bring deleted records back. It applies to the keys
// with the given prefixes. Deleting such a key also writes a tombstone, which is a separate record of the deletion; see
// package tombstones. Call KeepDeleted before [Bucket.Start].
func (b *Bucket) KeepDeleted(prefixes ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keptDeleted = append(b.keptDeleted, prefixes...)
}

func (b *Bucket) keepsDeletedLocked(key string) bool {
	return slices.ContainsFunc(b.keptDeleted, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Delete removes a record. If the key has a prefix that was passed to [Bucket.KeepDeleted], it also writes a tombstone.
// Such a key can be deleted even while NATS is full.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	revision, err := b.writeMarker(ctx, key, nats.Header{})
	b.mu.Lock()
	needsTombstone := b.keepsDeletedLocked(key)
	b.mu.Unlock()
	if needsTombstone && errors.Is(err, wire.ErrStoreFull) {
		return b.purge(ctx, key, err)
	}
	if err != nil || !needsTombstone {
		return err
	}
	return b.PutTombstone(ctx, tombstones.NameIn(ownTable, key), tombstones.Mark{Seq: revision})
}

// writeMarker deletes a key by writing a delete marker, and returns the marker's revision. h may hold a condition for
// the write, and is modified.
func (b *Bucket) writeMarker(ctx context.Context, key string, h nats.Header) (uint64, error) {
	h["KV-Operation"], h[headers.TTL] = []string{"DEL"}, []string{markerTTL.String()}
	return b.write(ctx, key, nil, h)
}

// PutTombstone records that all messages with the given name are deleted, up to the given position. Such a record is
// called a tombstone.
//
// A deletion must succeed even when the bucket is nearly full. In that case the new tombstone replaces an older one, or
// PutTombstone writes none and returns no error.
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

// hasRoomForTombstones reports whether the bucket has enough free space for the tombstones to grow.
func (b *Bucket) hasRoomForTombstones(ctx context.Context) bool {
	used, size, err := b.Usage(ctx)
	if err != nil || size == 0 { // after an error, the following write reports the problem
		return true
	}
	taken := 0
	for _, e := range b.List(tombstones.Prefix) {
		taken += len(e.Key) + len(e.Value) + recordOverhead
	}
	return float64(taken) < tombstonesShare*float64(size) && float64(used) < usedShare*float64(size)
}

// Revived reports whether the message with the given name and position was deleted, and exists only because a crash of
// NATS brought it back. It decides by the cached tombstones, which are the records of past deletions.
func (b *Bucket) Revived(name tombstones.Name, m tombstones.Mark) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return name.Covers(b.entries[name.Key].Value, m)
}

// looksRevived reports whether a cached tombstone says that the record e was deleted.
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

// hideIfRevivedLocked hides a deleted record that a crash of NATS has brought back, and reports whether e was such a
// record. It recognizes the record by the tombstone that its deletion left. It turns e into a delete marker, and queues
// the record to be deleted again in NATS.
func (b *Bucket) hideIfRevivedLocked(e *Entry) bool {
	if !b.looksRevivedLocked(*e) {
		return false
	}
	e.Value, e.Deleted = nil, true
	b.revived = append(b.revived, *e)
	return true
}

// queueStaleMarker queues a delete marker to be written again if the marker should have expired long ago. Such a marker
// was brought back by a crash of NATS, and would never expire. It must not stay in the bucket, because its key might
// contain the name of an erased tenant.
func (b *Bucket) queueStaleMarker(e Entry, stored time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.Deleted && time.Since(stored) > 2*markerTTL && b.keepsDeletedLocked(e.Key) {
		b.revived = append(b.revived, e)
	}
}

// deleteRevivedLocked removes the deleted records that a crash of NATS has brought back. It runs when the watch has
// delivered all existing records. It checks every cached record again, because a record arrives before the tombstone
// that proves its deletion.
//
// It also deletes those records in NATS, so that erased data is really gone. Several
// agents can attempt this at once. A failed deletion is retried when the watch is next reopened.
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
