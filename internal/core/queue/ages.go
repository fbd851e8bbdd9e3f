package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// markInterval is how often the cleaner records the stream's newest sequence, to estimate the ages of messages.
const markInterval = 5 * time.Second

// ageTracker determines which messages are older than a given age. It keeps samples ([journal.Mark]) that each pair a
// sequence with a time: all messages up to that sequence had been stored by that time. A sample can make a message look
// younger than it is, but never older, so no message is removed too early. The zero value has no samples.
type ageTracker struct {
	observed  []journal.Mark // recorded by this leader, the oldest first
	inherited journal.Mark   // derived from the stored times of messages that predate this leader
}

// observe takes a sample for estimating the ages of messages: it records the stream's newest known sequence together
// with the current time. It takes at most one sample per markInterval.
func (a *ageTracker) observe(now time.Time, newest uint64) {
	if n := len(a.observed); n == 0 || now.Sub(a.observed[n-1].At) >= markInterval {
		a.observed = append(a.observed, journal.Mark{Seq: newest, At: now})
	}
}

// observedFor reports whether this leader's own samples of the stream's newest sequence reach back at least as far as
// the given age.
func (a *ageTracker) observedFor(now time.Time, age time.Duration) bool {
	return len(a.observed) > 0 && now.Sub(a.observed[0].At) >= age
}

// dedupHorizon returns the last sequence that was stored before the deduplication window began, or 0 if none is known.
// JetStream no longer needs the ids of the messages up to that sequence. As a side effect, dedupHorizon drops the
// tracker's samples that are too old for any later call to need.
func (a *ageTracker) dedupHorizon(now time.Time, window time.Duration) (seq uint64) {
	for len(a.observed) > 1 && now.Sub(a.observed[1].At) >= window {
		a.observed = a.observed[1:]
	}
	if a.observedFor(now, window) {
		seq = a.observed[0].Seq
	}
	if now.Sub(a.inherited.At) >= window {
		seq = max(seq, a.inherited.Seq)
	}
	return seq
}
