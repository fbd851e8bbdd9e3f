package group

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// Bucket is the interface through which a [Group] uses the coordination bucket, the key-value store that all agents
// share. [bucket.Bucket] implements it, and keeps a copy of the records in memory.
//
// When a write succeeds, that copy includes the write and everything that was written before the call, and the
// subscribers have been notified of it. If a write fails with [bucket.ErrConflict], nothing was written. After any
// other error, the write might have been applied, or might still be applied later.
type Bucket interface {
	// Subscribe calls f with every record under a prefix, and with every later change, in order for each key. f must
	// not call the bucket.
	Subscribe(prefix string, f func(bucket.Entry))
	// PutFor writes a record that expires after ttl, unless it is written again.
	PutFor(ctx context.Context, key string, value []byte, ttl time.Duration) (revision uint64, err error)
	// Swap writes a record only if its current revision is the given one. A revision of 0 means that the record must
	// not exist.
	Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
	// Delete removes a record.
	Delete(ctx context.Context, key string) error
	// SkipSiblings stops watching all heartbeats except this agent's, whose key is given. An empty key resumes watching
	// all of them.
	SkipSiblings(key string)
	// MaxValue returns the size of the largest value, in bytes.
	MaxValue() int
}

// Key prefixes in the bucket. An agent's id or a queue's name follows the prefix; both are valid in a key.
const (
	heartbeatPrefix  = "hb."
	definitionPrefix = "def."
)

// sleep waits until the duration has passed, the wake channel receives a signal, or ctx ends. It returns false if ctx
// has ended.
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

// jitter returns a random duration between 0 and the given maximum. It keeps agents that started together from writing
// at the same time.
func jitter(most time.Duration) time.Duration { return rand.N(most + 1) }
