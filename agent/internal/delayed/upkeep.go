package delayed

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// Memory is for how long a job is known after its original was removed. A decision must not rest on an older read of an original.
	Memory = 5 * time.Second
	// reportWithin is how long the leader leaves it to the mover to remove the original of a job that has entered.
	reportWithin = 10 * time.Second
	// nearlyDue is how long before its time JetStream may have loaded a job, by the leader's clock, to store it again as due.
	nearlyDue = 10 * time.Second
	// doubtFor is how long a copy or a second original may take to turn up.
	doubtFor = 10 * time.Minute
	// longestEntry is how long a job may stay entering. After that it has to ask again: somebody may have deleted it by hand.
	longestEntry = 24 * time.Hour
	// mostSpare bounds the entries that only hold an id or a doubt. Those that would go first make way.
	mostSpare = 1 << 16
)

// memory has the jobs that have just left the table, in two generations. The journal does not: a read never outlasts its term.
type memory struct {
	recent, older map[string]journal.Delayed
	turned        journal.Instant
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

func (m *memory) age(now journal.Instant) {
	if now.Sub(m.turned) >= Memory {
		*m = memory{older: m.recent, turned: now}
	}
}

// keptUntil returns how long an entry is of use when no work on it is left.
func keptUntil(d *journal.Delayed) journal.Instant {
	if d.Doubt {
		return max(d.Holds, d.At.Add(doubtFor))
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
	t.age(now)
	for range steps {
		if handle, ok := t.copying.Take(now.Time()); ok {
			t.uncopied(handle)
			continue
		}
		if handle, ok := t.copied.Take(now.Time()); ok {
			t.unreported(handle)
			continue
		}
		crowded, at := t.spare.Len() > mostSpare, t.spare.Next()
		if t.spare.Len() == 0 || journal.InstantOf(at) > now && !crowded {
			return true
		}
		handle, _ := t.spare.Take(at)
		t.review(handle, journal.InstantOf(at), crowded)
	}
	return false
}

// uncopied limits how long a job stays entering that waits for room.
func (t *Table) uncopied(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed && !decided(&d) {
		t.spare.Add(t.owner.Now().Add(longestEntry).Time(), handle)
	}
}

// unreported removes the original of a job that has entered, unless the mover has said that it did.
func (t *Table) unreported(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed {
		t.removals = append(t.removals, Removal{handle, d})
	}
}

// review forgets an entry that is of no use after a time. A doubt lasts until the queue has finished all that it had then, since
// any of those messages may be a copy.
func (t *Table) review(handle string, at journal.Instant, crowded bool) {
	d, ok := t.state.Delayed[handle]
	now, unseen := t.owner.Now(), d.Doubt && d.Removed && t.state.Finished.Floor() <= d.Rank
	switch {
	case !ok || decided(&d) && !d.Removed: // Removed brings it here again
	case d.Entering && !d.Removed && (crowded || at <= d.Holds): // this timer was for its id
	case keptUntil(&d) > at:
		t.spare.Add(keptUntil(&d).Time(), handle)
	case unseen && !crowded:
		t.spare.Add(now.Add(doubtFor).Time(), handle)
	default:
		if d.Doubt && decided(&d) { // JetStream may have stored it again, and the mover may not have come to it
			t.removals = append(t.removals, Removal{handle, d})
		}
		t.forget(handle, d)
	}
}
