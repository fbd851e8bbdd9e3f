package controls

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Tenants can be any number, and their records share the bucket with heartbeats, leases and definitions. So new ones are refused before
// a bucket with a size is full. Pauses get more room than plans and weights, because an operator needs them in an emergency.
const (
	settingsShare = 0.75  // of the bucket's size, up to which a tenant gets a new plan or weight
	pausesShare   = 0.875 // the same for a tenant's pause
)

// syncRecord is written only to bring the mirror up to date.
const syncRecord = "sync"

// ErrNoRoom says that a tenant's new record was refused to keep room in the bucket. Nothing was written.
var ErrNoRoom = errors.New("no more tenant settings can be stored, because the coordination bucket in NATS is full")

// sizedBucket is a [Bucket] that may have a size. bucket.Bucket is one.
type sizedBucket interface {
	// Usage returns the bytes that the bucket holds and may hold. The size is 0 if it has none.
	Usage(ctx context.Context) (used, size int64, err error)
}

// checkCapacity returns an error that wraps [ErrNoRoom] if a record belongs to a tenant, does not exist, and would take room that is kept
// free.
func (s *Store) checkCapacity(ctx context.Context, record string) error {
	b, sized := s.bucket.(sizedBucket)
	if _, exists := s.bucket.Get(record); exists || !sized || strings.Count(record, ".") < 2 {
		return nil
	}
	share := settingsShare
	if strings.HasPrefix(record, pausePrefix) {
		share = pausesShare
	}
	used, size, err := b.Usage(ctx)
	if err != nil || size == 0 || float64(used) < share*float64(size) {
		return nil // after an error, the write reports what is wrong with the bucket
	}
	// Another agent may have written the record a moment ago, so the mirror has to catch up.
	if _, err := s.bucket.Put(ctx, syncRecord, nil); err != nil {
		return nil // as above
	}
	if _, exists := s.bucket.Get(record); exists {
		return nil
	}
	return fmt.Errorf("%w: the bucket uses %d of %d bytes, and the rest is reserved for heartbeats, leases and pauses", ErrNoRoom, used, size)
}
