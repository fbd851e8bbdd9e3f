package delayed

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// Memory is how long the table remembers a job after its deletion from the stream of delayed jobs. Callers must not
	// base a decision on a read of that stream that is older than this.
	Memory = 5 * time.Second
	// moverTimeout is how long the leader waits for the mover to delete a delayed job that has entered the queue. After
	// that, the leader deletes the job itself.
	moverTimeout = 10 * time.Second
	// dueMargin is how long before a job's due time, on the leader's clock, JetStream may already have loaded the job
	// in order to store it again as due.
	dueMargin = 10 * time.Second
	// uncertaintyPeriod is how long a late copy of a delayed job, or a second original, may take to appear.
	uncertaintyPeriod = 10 * time.Minute
	// maxEnteringTime is how long a job's permission to enter the queue lasts. After that, the mover must ask again.
	// Without this limit, a job that was deleted by hand would keep its entry forever.
	maxEnteringTime = 24 * time.Hour
	// maxRetained limits the entries that are kept only to hold an id or to refuse a late copy. Beyond the limit, the
	// entries that would expire first are dropped.
	maxRetained = 1 << 16
)

// memory caches the entries that recently left the table, in two generations. They need not be in the journal, because
// they only guard against stale reads, and no read outlasts its leader's term.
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

// retainUntil returns the time until which a completed entry must be kept: the end of its dedup window or, if later,
// the last time at which a late copy may appear.
func retainUntil(d *journal.Delayed) journal.Instant {
	if d.Doubt {
		return max(d.Holds, d.At.Add(uncertaintyPeriod))
	}
	return d.Holds
}

// forget removes a job's entry from the journal's state. If the job was deleted from its stream, the entry stays cached
// for [Memory].
func (t *Table) forget(handle string, d journal.Delayed) {
	t.unindex(handle, &d)
	delete(t.inherited, handle)
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: handle})
	if d.Removed {
		d.Holds = 0
		t.remember(handle, d)
	}
}

// Upkeep handles up to steps timers that are due, which expires old entries and retries deletions. It reports whether
// it has handled all of them.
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

// handleCopyTimeout handles a job that was allowed to enter the queue but has not been copied yet, for example because
// the queue is full. It schedules the entry to expire after maxEnteringTime.
func (t *Table) handleCopyTimeout(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed && !isDecided(&d) {
		t.retained.Add(t.owner.Now().Add(maxEnteringTime).Time(), handle)
	}
}

// handleReportTimeout queues the deletion of a delayed job that has entered the queue, unless the mover has reported
// that it deleted the job.
func (t *Table) handleReportTimeout(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed {
		t.removals = append(t.removals, Removal{handle, d})
	}
}

// expireEntry handles an entry's timer, which was set for the time at. It drops the entry, or sets a new timer if the
// entry is still needed. overLimit is true if the table retains too many entries.
//
// Unless overLimit is true, an entry that guards against a late copy is kept until the queue has finished all messages
// that it had when the original was removed, because any of them may be such a copy.
func (t *Table) expireEntry(handle string, at journal.Instant, overLimit bool) {
	d, ok := t.state.Delayed[handle]
	now, unseen := t.owner.Now(), d.Doubt && d.Removed && t.state.Finished.Floor() <= d.Rank
	switch {
	case !ok || isDecided(&d) && !d.Removed: // Removed will set a new timer
	case d.Entering && !d.Removed && (overLimit || at <= d.Holds): // this timer was for the job's dedup window
	case retainUntil(&d) > at:
		t.retained.Add(retainUntil(&d).Time(), handle)
	case unseen && !overLimit:
		t.retained.Add(now.Add(uncertaintyPeriod).Time(), handle)
	default:
		// JetStream may have stored the job again, and the mover may not have reached it yet.
		if d.Doubt && isDecided(&d) {
			t.removals = append(t.removals, Removal{handle, d})
		}
		t.forget(handle, d)
	}
}
