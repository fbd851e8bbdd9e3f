package delayed

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// Memory is how long the table remembers a job after its deletion from the stream of delayed jobs. An older read
	// of that stream can be outdated; see [Table.Outdates].
	Memory = 5 * time.Second
	// moverTimeout is how long the leader waits for the mover to delete a delayed job that has entered the queue. After
	// that, the leader deletes the job itself.
	moverTimeout = 10 * time.Second
	// dueMargin is how long before a job's due time, on the leader's clock, JetStream may already have loaded the job
	// in order to store it again as due.
	dueMargin = 10 * time.Second
	// uncertaintyPeriod is how long a late copy of a delayed job, or a second original, may take to appear.
	uncertaintyPeriod = 10 * time.Minute
	// CopyStepTimeout limits each of the two steps before a copy is sent: getting the leader's permission, and waiting
	// behind other writes. The rest of uncertaintyPeriod is left for the copy's way to the server.
	CopyStepTimeout = uncertaintyPeriod / 5
	// maxEnteringTime is how long the table waits for the copy of a job that it has allowed to enter the queue.
	// Without this limit, a job that was deleted by hand would keep its entry forever.
	maxEnteringTime = 24 * time.Hour
	// maxRetained limits the entries that are kept only to hold an id or to refuse a late copy. Beyond the limit, the
	// entries that would expire first are dropped. As many again are kept for jobs that ended while they were entering.
	maxRetained = 1 << 16
)

// memory caches the entries of delayed jobs that were recently removed from the table, in two generations. The cache
// lets the leader recognize a removed job that an outdated read of the stream still returned. It is not stored in the
// journal, because a new leader refuses every read that began before its term.
type memory struct {
	recent, older map[string]journal.Delayed
	rotatedAt     journal.Instant
	// These are the times of the latest removal in each generation, and of the latest one that the cache lacks.
	recentUntil, olderUntil, lostUntil journal.Instant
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
		*m = memory{older: m.recent, rotatedAt: now, olderUntil: m.recentUntil, lostUntil: cmp.Or(m.olderUntil, m.lostUntil)}
	}
}

// Stamp is a moment on a leader's own clock. Any agent can fetch one before it reads delayed jobs, and so prove to that
// leader how recent the read is.
type Stamp struct {
	Boot string    `json:"boot"` // of the leader's agent
	At   time.Time `json:"at"`
}

// Outdates reports whether a read of the stream of delayed jobs, begun at the given time, may have returned a job that
// has since been removed and forgotten. Callers must base no decision on such a read, or a cancelled job could run.
func (t *Table) Outdates(read time.Time) bool {
	// The second condition keeps a clock that was set back from outdating all reads.
	return journal.InstantOf(read) < t.lostUntil && t.lostUntil <= t.owner.Now()
}

// retainUntil returns the time until which the table must keep the entry of a job that is no longer delayed. That is
// the end of the job's dedup window. If another copy of the job could still appear in the queue after that, it is the
// last time at which the copy could appear.
func retainUntil(d *journal.Delayed) journal.Instant {
	if d.Doubt {
		return max(d.Holds, d.At.Add(uncertaintyPeriod))
	}
	return d.Holds
}

// forget removes a delayed job's entry from the journal's state. If the job was deleted from the stream of delayed
// jobs, the entry stays in a cache for the duration [Memory].
func (t *Table) forget(handle string, d journal.Delayed) {
	t.unindex(handle, &d)
	delete(t.inherited, handle)
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: handle})
	if d.Removed {
		d.Holds = 0
		t.remember(handle, d)
		t.noteGone(handle, d.Why)
		t.recentUntil = t.owner.Now()
	}
}

// Upkeep expires old entries and retries deletions, by handling the timers that are due. It handles at most the given
// number of timers, and reports whether no due timer is left.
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
		if handle, ok := t.guarding.Take(now.Time()); ok {
			t.expireEntry(handle, now, false)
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

// handleReportTimeout runs some time after a delayed job was copied into the queue. By then, the component that made
// the copy (the mover) should have reported that it deleted the original. If it has not, handleReportTimeout queues the
// original for deletion.
func (t *Table) handleReportTimeout(handle string) {
	if d, ok := t.state.Delayed[handle]; ok && !d.Removed {
		t.removals = append(t.removals, Removal{handle, d})
	}
}

// expireEntry drops a delayed job's entry when its timer fires, or sets a new timer if the entry is still needed. The
// arguments are the job's handle, the time for which the timer was set, and whether the table retains too many entries.
//
// Some entries are kept in order to refuse a second copy of their job. Any message that was in the queue when the job
// left the stream of delayed jobs could be such a copy. So these entries stay until all those messages are finished,
// unless the table retains too many entries. Even then, other entries do not displace that of a job that was cancelled
// or replaced while it was entering, because nothing else keeps its copy from running.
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
	case overLimit && d.Entering && d.Why != "" && d.Why != journal.Expired && t.guarding.Len() < maxRetained:
		t.guarding.Add(now.Add(uncertaintyPeriod).Time(), handle)
	default:
		// JetStream may have stored the job again, and the mover may not have reached it yet.
		if d.Doubt && isDecided(&d) {
			t.removals = append(t.removals, Removal{handle, d})
		}
		t.forget(handle, d)
	}
}
