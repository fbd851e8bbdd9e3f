package delays

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// storedOverhead is what JetStream counts besides subject, headers and payload. recordOverhead adds the header that fences a write.
	storedOverhead = 34
	recordOverhead = storedOverhead + 64
	// unfencedDivisor is the fraction of a limit that one agent may write without a fence, while the stream is under half full. A thousand
	// agents that do so at the same moment still fit.
	unfencedDivisor = 4096
	// slackDivisor is the fraction of a limit that stays free for unfenced writes that arrive late.
	slackDivisor = 16
	// largestDivisor is the fraction of max_bytes that one message may take.
	largestDivisor = 4
)

// quota is one limit of a stream and its use. A limit of zero or less is none.
type quota struct{ limit, used int64 }

// fitsUnfenced reports whether n more fit, whatever other agents are writing.
func (q quota) fitsUnfenced(n int64) bool {
	return q.limit <= 0 || q.used <= q.limit/2 && n <= q.limit/unfencedDivisor
}

// fits reports whether n more fit if nobody else writes. JetStream stores a due message before it removes the scheduled one, so room
// for the largest message must stay free.
func (q quota) fits(n, largest int64) bool {
	return q.limit <= 0 || n <= largest && q.used+n+largest+q.limit/slackDivisor <= q.limit
}

// capacity is the room in a delay stream. Its use is an upper bound for as long as lastSeq is the stream's last sequence. The zero
// value has no limits.
type capacity struct {
	bytes, messages quota
	maxAge          time.Duration
	largest         int64 // the largest message that is admitted, in bytes
	lastSeq         uint64
}

func (c capacity) hasLimits() bool { return c.bytes.limit > 0 || c.messages.limit > 0 }

// checkFits returns the limit that has no room for a message that must be kept for so long, or nil.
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

func delayedSize(m *nats.Msg) int64 { return int64(m.Size()) + recordOverhead }

const limitAge = "max_age"

// FullError reports that a limit on the delay stream refused a message. Nothing was stored. It wraps a [wire.FullError].
type FullError struct {
	Limit string // max_bytes | max_messages | max_age | max_delayed_per_key
}

// Error implements error.
func (e *FullError) Error() string {
	return "the stream of delayed jobs cannot store this job because of the limit " + e.Limit
}

// Unwrap makes errors.Is true for [wire.ErrQueueFull].
func (e *FullError) Unwrap() error { return &wire.FullError{Reason: e.Limit} }
