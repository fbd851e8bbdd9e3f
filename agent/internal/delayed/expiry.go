package delayed

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// Memory is for how long a job is known after its original was removed. A decision must not rest on an older read of an original.
	Memory = 5 * time.Second
	// moverTimeout is how long the leader leaves it to the mover to remove the original of a job that has entered.
	moverTimeout = 10 * time.Second
	// dueMargin is how long before its time JetStream may have loaded a job, by the leader's clock, to store it again as due.
	dueMargin = 10 * time.Second
	// uncertaintyPeriod is how long a copy or a second original may take to turn up.
	uncertaintyPeriod = 10 * time.Minute
	// maxEnteringTime is how long a job may stay entering. After that it has to ask again: somebody may have deleted it by hand.
	maxEnteringTime = 24 * time.Hour
	// maxRetained bounds the entries that only hold an id or a doubt. Those that would go first make way.
	maxRetained = 1 << 16
)

// memory has the jobs that have just left the table, in two generations. The journal does not: a read never outlasts its term.
type memory struct {
	recent, older map[string]journal.Delayed
	rotatedAt     journal.Instant
}

func (m *memory) remember(handle string, d journal.Delayed) {
	if m.recent == nil {
		m.recent = map[string]journal.Delayed{}
	}
	m.recent[handle] = d
}

func (m *memory) recall(handle string) journal.Delayed {
	if d, ok := m.recent[handle]; ok {
		return d
	}
	return m.older[handle]
}

func (m *memory) rotate(now journal.Instant) {
	if now.Sub(m.rotatedAt) >= Memory {
		*m = memory{older: m.recent, rotatedAt: now}
	}
}

// retainUntil returns how long an entry is of use when no work on it is left.
func retainUntil(d *journal.Delayed) journal.Instant {
	if d.Doubt {
		return max(d.Holds, d.At.Add(uncertaintyPeriod))
	}
	return d.Holds
}

func (t *Table) forget(handle string, d journal.Delayed) {
	t.unindex(handle, &d)
	delete(t.inherited, handle)
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: handle})
	if d.Removed {
		d.Holds = 0
		t.remember(handle, d)
	}
}

// Upkeep looks at so many entries whose time has come, and reports whether those were all.
func (t *Table) Upkeep(steps int) (done bool) {
	now := t.owner.Now()
	t.rotate(now)
	for range steps {
		if handle, ok := t.copying.Take(now.Time()); ok {
			t.handleCopyTimeout(handle)
			continue
		}
		if handle, ok := t.copied.Take(now.Time()); ok {
			t.handleReportTimeout(handle)
			continue
		}
		overLimit, at := t.retained.Len() > maxRetained, t.retained.Next()
		if t.retained.Len() == 0 || journal.InstantOf(at) > now && !overLimit {
			return true
		}
		handle, _ := t.retained.Take(at)
		t.expireEntry(handle, journal.InstantOf(at), overLimit)
	}
	return false
}

// handleCopyTimeout limits how long a job stays entering that waits for room.
func (t *Table) handleCopyTimeout(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed && !isDecided(&d) {
		t.retained.Add(t.owner.Now().Add(maxEnteringTime).Time(), handle)
	}
}

// handleReportTimeout removes the original of a job that has entered, unless the mover has said that it did.
func (t *Table) handleReportTimeout(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed {
		t.removals = append(t.removals, Removal{handle, d})
	}
}

// expireEntry forgets an entry that is of no use after a time. A doubt lasts until the queue has finished all that it had then, since
// any of those messages may be a copy.
func (t *Table) expireEntry(handle string, at journal.Instant, overLimit bool) {
	d, ok := t.state.Delayed[handle]
	now, unseen := t.owner.Now(), d.Doubt && d.Removed && t.state.Finished.Floor() <= d.Rank
	switch {
	case !ok || isDecided(&d) && !d.Removed: // Removed brings it here again
	case d.Entering && !d.Removed && (overLimit || at <= d.Holds): // this timer was for its id
	case retainUntil(&d) > at:
		t.retained.Add(retainUntil(&d).Time(), handle)
	case unseen && !overLimit:
		t.retained.Add(now.Add(uncertaintyPeriod).Time(), handle)
	default:
		if d.Doubt && isDecided(&d) { // JetStream may have stored it again, and the mover may not have come to it
			t.removals = append(t.removals, Removal{handle, d})
		}
		t.forget(handle, d)
	}
}
