package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// markInterval is how often the cleaner notes how far the stream has come.
const markInterval = 5 * time.Second

// ageTracker says which messages are older than a time. Each mark means that all messages up to its sequence were stored by its time. A mark
// can only understate an age, so a message is never removed too early. The zero value knows no ages.
type ageTracker struct {
	observed  []journal.Mark // during this term, the oldest first
	inherited journal.Mark   // from the stored times of the messages of earlier terms
}

// observe notes the newest message that is known at a time.
func (a *ageTracker) observe(now time.Time, newest uint64) {
	if n := len(a.observed); n == 0 || now.Sub(a.observed[n-1].At) >= markInterval {
		a.observed = append(a.observed, journal.Mark{Seq: newest, At: now})
	}
}

// observedFor reports whether the marks of this term reach back so far.
func (a *ageTracker) observedFor(now time.Time, age time.Duration) bool {
	return len(a.observed) > 0 && now.Sub(a.observed[0].At) >= age
}

// dedupHorizon returns the last sequence that was stored before the dedup window began, or 0 if none is known. JetStream no longer
// needs the ids up to there. dedupHorizon drops the marks that later calls do not need.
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
