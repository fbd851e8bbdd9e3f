package group

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
)

// Bucket is the part of the coordination bucket that the group uses: a mirror in memory, and writes with their
// outcome. [bucket.Bucket] is one.
//
// An error that is [bucket.ErrConflict] says that nothing was written. After any other error the write may have been
// carried out, or may be later. When a write returns no error, the mirror shows it and all that was written before the call, and
// subscribers were called with it.
type Bucket interface {
	// Subscribe calls f with every record under a prefix and with every later change, in order for each key. f does not
	// call the bucket.
	Subscribe(prefix string, f func(bucket.Entry))
	// PutFor writes a record that is deleted after a time, unless it is written again.
	PutFor(ctx context.Context, key string, value []byte, ttl time.Duration) (revision uint64, err error)
	// Swap writes a record if its revision is the given one; 0 means that there must be none.
	Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
	// Delete removes a record.
	Delete(ctx context.Context, key string) error
	// SkipSiblings stops watching the other agents' heartbeats, given this one's key; "" watches them again.
	SkipSiblings(key string)
	// MaxValue returns the size of the largest value, in bytes.
	MaxValue() int
}

// The keys of records: an agent's id follows, or a queue's name. Both are valid in a key.
const (
	heartbeatPrefix  = "hb."
	definitionPrefix = "def."
)

// sleep returns after some time, or when there is a signal on wake; false when ctx has ended.
func sleep(ctx context.Context, wake <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// jitter keeps agents that started together from writing together.
func jitter(most time.Duration) time.Duration { return rand.N(most + 1) }
