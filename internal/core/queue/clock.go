package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// clock holds the current time as the queue's leader sees it. Only the Queue advances the clock; its components read
// it.
type clock struct {
	now        time.Time       // the latest time that a caller has passed in
	began      time.Time       // when this leader created the queue
	at, origin journal.Instant // now and began, as instants
}

func newClock(now time.Time) clock {
	origin := journal.InstantOf(now)
	return clock{now: now, began: now, at: origin, origin: origin}
}

// instant converts t to an instant on the leader's monotonic clock. That clock is set to the wall time when the leader
// begins, and ignores later jumps of the wall time. The zero time becomes 0.
func (c *clock) instant(t time.Time) journal.Instant {
	if t.IsZero() {
		return 0
	}
	return c.origin.Add(t.Sub(c.began))
}

// timeOf converts an instant on the leader's clock back to a time. 0 becomes the zero time.
func (c *clock) timeOf(i journal.Instant) time.Time {
	if i == 0 {
		return time.Time{}
	}
	return c.began.Add(i.Sub(c.origin))
}

// wall returns the current wall-clock time. TTLs and dedup windows use it, because publishers set them by their own
// wall clocks.
func (c *clock) wall() journal.Instant { return journal.InstantOf(c.now) }

// fromWall converts a wall-clock time to the leader's monotonic clock. 0 stays 0.
func (c *clock) fromWall(i journal.Instant) journal.Instant {
	if i == 0 {
		return 0
	}
	return max(i+c.at-c.wall(), 1)
}

func (c *clock) elapsed() time.Duration { return c.at.Sub(c.origin) }

// timeIfFuture returns i as a time if it is in the future, and otherwise the zero time.
func (c *clock) timeIfFuture(i journal.Instant) time.Time {
	if i <= c.at {
		return time.Time{}
	}
	return i.Time()
}
