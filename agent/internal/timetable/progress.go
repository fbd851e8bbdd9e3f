package timetable

import "time"

const (
	// maxFailoverGap is the longest gap that counts as a change of leader, and not as an outage. It covers an election among NATS servers.
	maxFailoverGap = 15 * time.Second
	// maxRestartGap is how long before an agent's start the gap may have begun. After a longer time no agent was standing by.
	maxRestartGap = 2 * time.Second
	// maxClockSkew is how far the clocks of two agents may differ before one counts as wrong.
	maxClockSkew = time.Minute
)

// Progress says how far a schedule has come.
type Progress struct {
	// Through is the time up to which every tick is dealt with. It starts at the moment when the times were set.
	Through time.Time `json:"through"`
	// Last is the latest tick that has published a job; zero if none has.
	Last time.Time `json:"last,omitzero"`
	// Error says why the latest attempt to publish has failed; "" if it has not.
	Error string `json:"error,omitempty"`
	// Refused is true if that attempt was rejected, as opposed to unanswered.
	Refused bool `json:"refused,omitempty"`
}

// Horizon returns the time before which a missed tick means an outage, for an agent that has been running since started.
// A tick is repeated only while the queue remembers its id, so the horizon stays within half the dedup window.
func Horizon(now, started time.Time, dedupWindow time.Duration) time.Time {
	horizon := now.Add(-min(maxFailoverGap, dedupWindow/2))
	if earliest := started.Add(-maxRestartGap); earliest.After(horizon) {
		return earliest
	}
	return horizon
}

// Ahead reports whether a time was written by a clock that ran ahead of now.
func Ahead(t, now time.Time) bool { return t.After(now.Add(maxClockSkew)) }

// Due returns the tick to publish now, or the zero time if there is none.
func (p Progress) Due(times Times, now, horizon time.Time) time.Time {
	first := times.Next(p.Through)
	switch {
	case first.IsZero() || first.After(now):
		return time.Time{}
	case p.Refused || first.Before(horizon):
		if latest := times.previous(now.Add(1)); latest.After(first) {
			return latest
		}
	}
	return first
}

// Predecessors returns the ticks whose jobs may be unfinished when a tick is due. Besides the last one that is known to have
// published, a leader that crashed may have published the one after it.
func (p Progress) Predecessors(times Times, tick time.Time) (ticks []time.Time) {
	if !p.Last.IsZero() {
		ticks = append(ticks, p.Last)
	}
	if first := times.Next(p.Through); first.Before(tick) {
		ticks = append(ticks, first)
	}
	return ticks
}

// Retimed returns the progress of a schedule that gets other times now. It begins with the next one.
func (p Progress) Retimed(now time.Time) Progress {
	if p.Through.After(now) && !Ahead(p.Through, now) { // the leader's clock is a little ahead, and its ticks must not come again
		now = p.Through
	}
	return Progress{Through: now, Last: p.Last}
}

// Equal reports whether both say the same.
func (p Progress) Equal(other Progress) bool {
	return p.Through.Equal(other.Through) && p.Last.Equal(other.Last) && p.Error == other.Error && p.Refused == other.Refused
}
