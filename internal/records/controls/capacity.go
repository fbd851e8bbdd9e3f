package controls

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// The number of tenants is unbounded, and their records share the bucket with heartbeats, leases and definitions. New
// tenant records are therefore refused once a bucket with a size limit is filled to these fractions. Pauses get more
// space than plans and weights, because an operator needs them in an emergency.
const (
	settingsShare = 0.75  // for a new plan or weight
	pausesShare   = 0.875 // for a new pause of a tenant, a kind or a schedule
)

// syncRecord is the key of a dummy record. Writing it forces this agent's mirror of the bucket to catch up.
const syncRecord = "sync"

// ErrNoRoom is returned when a new record for a tenant is refused because the bucket is nearly full. Nothing was
// written.
var ErrNoRoom = errors.New("no more tenant settings can be stored, because the coordination bucket in NATS is full")

// sizedBucket is a [Bucket] that can report its usage and size limit. bucket.Bucket implements it.
type sizedBucket interface {
	// Usage returns the bytes that the bucket holds, and its size limit. size is 0 if there is no limit.
	Usage(ctx context.Context) (used, size int64, err error)
}

// checkCapacity returns an error that wraps [ErrNoRoom] if the bucket is nearly full and the named record would add a
// new setting for a tenant or a kind. It never refuses a change to an existing record, or the pause of a whole queue.
func (s *Store) checkCapacity(ctx context.Context, record string) error {
	b, sized := s.bucket.(sizedBucket)
	if _, exists := s.bucket.Get(record); exists || !sized || strings.Count(record, ".") < 2 {
		return nil
	}
	share := settingsShare
	if strings.HasPrefix(record, pausePrefix) || strings.HasPrefix(record, kindPrefix) || strings.HasPrefix(record, schedulePrefix) {
		share = pausesShare
	}
	used, size, err := b.Usage(ctx)
	if err != nil || size == 0 || float64(used) < share*float64(size) {
		return nil // after an error, the write reports what is wrong with the bucket
	}
	// Another agent may have written the record a moment ago, so the mirror has to catch up.
	if _, err := s.bucket.Put(ctx, syncRecord, nil); err != nil {
		return nil // the caller's write reports what is wrong
	}
	if _, exists := s.bucket.Get(record); exists {
		return nil
	}
	return fmt.Errorf("%w: the bucket uses %d of %d bytes, and the rest is reserved for heartbeats, leases and pauses", ErrNoRoom, used, size)
}
