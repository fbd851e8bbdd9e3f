package delays

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// recordOverhead adds the header of a conditional (fenced) write to what JetStream counts for every message.
	recordOverhead = wire.StoredOverhead + 64
	// unfencedDivisor bounds unconditional writes. While the stream is at most half full, an agent may write
	// 1/unfencedDivisor of a limit at once without a condition. A thousand agents that do so at the same moment still
	// fit.
	unfencedDivisor = 4096
	// slackDivisor keeps 1/slackDivisor of a limit free for unconditional writes that arrive late.
	slackDivisor = 16
	// largestDivisor limits one message to 1/largestDivisor of max_bytes.
	largestDivisor = 4
)

// quota is one limit of a stream and its current usage. A limit of zero or less means unlimited.
type quota struct{ limit, used int64 }

// fitsUnfenced reports whether n more bytes or messages fit under the limit even if other agents write at the same
// time. If they do, the write need not be made conditional on the stream's last sequence.
func (q quota) fitsUnfenced(n int64) bool {
	return q.limit <= 0 || q.used <= q.limit/2 && n <= q.limit/unfencedDivisor
}

// fits reports whether n more bytes or messages fit under the limit, provided that no other agent writes meanwhile. The
// second argument is the size of the largest allowed message, and fits keeps that much room free. The room is needed
// when a job falls due, because JetStream stores a copy of the job before it removes the scheduled original.
func (q quota) fits(n, largest int64) bool {
	return q.limit <= 0 || n <= largest && q.used+n+largest+q.limit/slackDivisor <= q.limit
}

// UsableBytes returns how much of a delay stream's size limit jobs can fill, given the server's max_payload.
func UsableBytes(limit, maxPayload int64) int64 {
	return limit - limit/slackDivisor - min(maxPayload+recordOverhead, limit/largestDivisor)
}

// capacity holds the limits and the usage of a delay stream. While the stream's last sequence still equals lastSeq,
// nothing has been added, so the real usage is at most the recorded one. The zero value has no limits.
type capacity struct {
	bytes, messages quota
	maxAge          time.Duration
	largest         int64 // the largest message that is admitted, in bytes
	lastSeq         uint64
}

func (c capacity) hasLimits() bool { return c.bytes.limit > 0 || c.messages.limit > 0 }

// checkFits returns a FullError if the delay stream's limits do not allow storing a message of the given size in bytes
// for the given duration.
func (c capacity) checkFits(size int64, keep time.Duration) error {
	switch {
	case c.maxAge > 0 && keep+overdueAfter > c.maxAge:
		return &FullError{Limit: limitAge}
	case !c.bytes.fits(size, c.largest):
		return &FullError{Limit: wire.FullBytes}
	case !c.messages.fits(1, 1):
		return &FullError{Limit: wire.FullMessages}
	}
	return nil
}

// delayedSize returns how many bytes m takes in the delay stream, including the header of a conditional write.
func delayedSize(m *nats.Msg) int64 { return int64(m.Size()) + recordOverhead }

const limitAge = "max_age"

// FullError means that a limit of the delay stream refused a job. Nothing was stored. It wraps a [wire.FullError].
type FullError struct {
	Limit string // max_bytes | max_messages | max_age | max_delayed_per_key
}

// Error returns a message that names the limit that refused the job.
func (e *FullError) Error() string {
	return "the stream of delayed jobs cannot store this job because of the limit " + e.Limit
}

// Unwrap makes errors.Is true for [wire.ErrQueueFull].
func (e *FullError) Unwrap() error { return &wire.FullError{Reason: e.Limit} }
