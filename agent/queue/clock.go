package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// clock is the leader's time. The queue advances it, and its parts read it.
type clock struct {
	now        time.Time       // the latest time that the queue was told
	began      time.Time       // when this leader began
	at, origin journal.Instant // the same two times as instants
}

func newClock(now time.Time) clock {
	origin := journal.InstantOf(now)
	return clock{now: now, began: now, at: origin, origin: origin}
}

// instant converts a time to the leader's clock: the wall time at which it began, and monotonic from there.
func (c *clock) instant(t time.Time) journal.Instant {
	if t.IsZero() {
		return 0
	}
	return c.origin.Add(t.Sub(c.began))
}

// timeOf is the inverse of instant.
func (c *clock) timeOf(i journal.Instant) time.Time {
	if i == 0 {
		return time.Time{}
	}
	return c.began.Add(i.Sub(c.origin))
}

// wall is the time of day. TTLs and windows of ids follow it, because publishers have set them by theirs.
func (c *clock) wall() journal.Instant { return journal.InstantOf(c.now) }

// fromWall converts a time of day to the leader's clock; 0 stays 0.
func (c *clock) fromWall(i journal.Instant) journal.Instant {
	if i == 0 {
		return 0
	}
	return max(i+c.at-c.wall(), 1)
}

func (c *clock) elapsed() time.Duration { return c.at.Sub(c.origin) }

// timeIfFuture returns the time of an instant that is yet to come, and otherwise the zero time.
func (c *clock) timeIfFuture(i journal.Instant) time.Time {
	if i <= c.at {
		return time.Time{}
	}
	return i.Time()
}
