package timetable

import "time"

const (
	// maxFailoverGap is the longest gap in publishing that counts as a change of leader rather than an outage. It is
	// long enough for an election among NATS servers.
	maxFailoverGap = 15 * time.Second
	// maxRestartGap is how long before this agent's start a tick may have been missed and still count as delayed by a
	// change of leader. A longer gap means that no agent was standing by, which is an outage.
	maxRestartGap = 2 * time.Second
	// maxClockSkew is how far the clocks of two agents may differ before one of them is considered wrong.
	maxClockSkew = time.Minute
)

// Progress records which ticks (scheduled times) of a schedule have been handled, and the outcome of the latest
// publish.
type Progress struct {
	// Through is the time up to which every tick has been handled. It starts as the time at which the schedule's times
	// were set.
	Through time.Time `json:"through"`
	// Last is the latest tick that has published a job, or zero if none has.
	Last time.Time `json:"last,omitzero"`
	// Error says why the latest attempt to publish failed. It is "" if the attempt succeeded.
	Error string `json:"error,omitempty"`
	// Refused is true if the latest attempt to publish was rejected, rather than left unanswered.
	Refused bool `json:"refused,omitempty"`
	// Claimed is when a leader began to publish the first unhandled tick, in Unix seconds, or 0; see [Progress.Claim].
	Claimed int64 `json:"claimed,omitempty"`
}

// Horizon returns the cutoff for catching up on a schedule's missed ticks (scheduled times). Missed ticks are normally
// published one by one. A tick that was missed before the cutoff indicates an outage, and then only the latest tick is
// published. The second argument is the agent's start time.
//
// Catching up can publish a tick twice, which is safe only while the queue still deduplicates the tick's id. So the
// cutoff lies at most half of dedupWindow in the past.
func Horizon(now, started time.Time, dedupWindow time.Duration) time.Time {
	horizon := now.Add(-min(maxFailoverGap, dedupWindow/2))
	if earliest := started.Add(-maxRestartGap); earliest.After(horizon) {
		return earliest
	}
	return horizon
}

// IsFarAhead reports whether t is so far after now that the clock which produced it must have been wrong.
func IsFarAhead(t, now time.Time) bool { return t.After(now.Add(maxClockSkew)) }

// Due returns the tick (a scheduled time) to publish now, or the zero time if none is due. Normally that is the oldest
// unhandled tick. Due skips to the latest tick if the oldest one is before the given horizon, or if the last publish
// was refused.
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

// Claim returns the progress to store before the given tick is published. That tick becomes the first unhandled one, so
// any other leader finds its job. The claim of a tick that is tried again keeps its time.
func (p Progress) Claim(times Times, tick, now time.Time) Progress {
	if times.Next(p.Through).Before(tick) {
		p.Through, p.Claimed = tick.Add(-1), 0
	}
	if p.Claimed == 0 {
		p.Claimed = now.Unix()
	}
	p.Refused = false
	return p
}

// HasRecentClaim reports whether another leader may still be publishing the first unhandled tick. That tick must then not
// be passed over, because its job is not visible yet. Publishing it again is safe, as [Horizon] explains.
func (p Progress) HasRecentClaim(now time.Time, dedupWindow time.Duration) bool {
	return now.Sub(time.Unix(p.Claimed, 0)).Abs() < min(maxFailoverGap, dedupWindow/2)
}

// Predecessors returns the earlier ticks (scheduled times) whose jobs could still be unfinished when the given tick is
// due. There are at most two:
//
//   - the last tick that is known to have published a job
//   - the first unhandled tick, because a leader might have published it and crashed before recording that
func (p Progress) Predecessors(times Times, tick time.Time) (ticks []time.Time) {
	if !p.Last.IsZero() {
		ticks = append(ticks, p.Last)
	}
	if first := times.Next(p.Through); first.Before(tick) {
		ticks = append(ticks, first)
	}
	return ticks
}

// Retimed returns the progress to use after a schedule's cron expression, time zone or interval has been changed. The
// schedule resumes with the first of its new times that comes after now.
func (p Progress) Retimed(now time.Time) Progress {
	// The leader's clock is slightly ahead, and the ticks that it has published must not repeat.
	if p.Through.After(now) && !IsFarAhead(p.Through, now) {
		now = p.Through
	}
	return Progress{Through: now, Last: p.Last}
}

// Equal reports whether p and other have the same times and the same error.
func (p Progress) Equal(other Progress) bool {
	return p.Through.Equal(other.Through) && p.Last.Equal(other.Last) && p.Error == other.Error && p.Refused == other.Refused
}
