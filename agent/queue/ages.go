package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// markInterval is how often the cleaner records the stream's newest sequence, to estimate the ages of messages.
const markInterval = 5 * time.Second

// ageTracker determines which messages are older than a given age. It keeps marks, each of which says that all messages
// up to its sequence were stored by its time. A mark can only understate an age, so a message is never removed too
// early. The zero value has no marks.
type ageTracker struct {
	observed  []journal.Mark // recorded by this leader, the oldest first
	inherited journal.Mark   // derived from the stored times of messages that predate this leader
}

// observe records that newest is the newest known sequence at now. It records at most one mark per markInterval.
func (a *ageTracker) observe(now time.Time, newest uint64) {
	if n := len(a.observed); n == 0 || now.Sub(a.observed[n-1].At) >= markInterval {
		a.observed = append(a.observed, journal.Mark{Seq: newest, At: now})
	}
}

// observedFor reports whether the oldest mark that this leader recorded has at least the given age.
func (a *ageTracker) observedFor(now time.Time, age time.Duration) bool {
	return len(a.observed) > 0 && now.Sub(a.observed[0].At) >= age
}

// dedupHorizon returns the last sequence that was stored before the dedup window began, or 0 if none is known.
// JetStream no longer needs the ids of messages up to that sequence. dedupHorizon also drops the marks that later calls
// do not need.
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
