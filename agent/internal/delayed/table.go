package delayed

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/timers"
	"github.com/fairlead/fairlead/agent/journal"
)

// Job is a delayed job, as whoever has read or published it describes it.
type Job struct {
	Handle    string    `json:"handle"`
	Line      string    `json:"line"` // its subject in the queue, behind the prefix
	ID        string    `json:"id,omitempty"`
	Kind      string    `json:"kind,omitempty"`
	Lock      string    `json:"lock,omitempty"`
	LockLimit int       `json:"lock_limit,omitempty"` // 0 unless it is above the default of 1
	Loose     bool      `json:"loose,omitempty"`      // its id only finds it, and is not held for a window
	Published time.Time `json:"published,omitzero"`   // zero: an older agent has published it
	// Due is true once JetStream has found it due. Until then, JetStream may store it again after it was deleted.
	Due bool `json:"due,omitempty"`
	// Overwrite is for [Table.End]: the original is to be overwritten on the server's disk.
	Overwrite bool `json:"-"`
}

// Removal asks to delete the original of a job. If it has ended and is not Removed, tell the history first.
type Removal struct {
	Handle string
	journal.Delayed
}

// Owner is the queue that a table serves.
type Owner interface {
	// Decide applies an operation to the state, and keeps it for the journal.
	Decide(journal.Op)
	// Now reads the owner's clock.
	Now() journal.Instant
	// Known returns the newest sequence of the queue's stream.
	Known() uint64
	// DedupWindow is for how long a job holds its id.
	DedupWindow() time.Duration
}

// Table is the delayed jobs of one queue that the leader has decided about. Make one with [New].
type Table struct {
	state *journal.State
	owner Owner

	holders  map[string]string // handles, by [Key]
	removals []Removal         // not yet fetched by Removals
	// inherited are the jobs that an earlier leader has let enter. Its mover may have copied them.
	inherited map[string]bool
	memory
	// copying has the jobs whose copies are expected, copied those that a mover is to report as removed, and spare those that are kept
	// for an id or a doubt.
	copying, copied, retained timers.Heap[string]
}

// New returns a table over a state, and resumes what the previous leader has left undone.
func New(state *journal.State, owner Owner) *Table {
	t := &Table{state: state, owner: owner, holders: map[string]string{}, inherited: map[string]bool{}}
	for _, handle := range slices.Sorted(maps.Keys(state.Delayed)) {
		d := state.Delayed[handle]
		t.index(handle, &d)
		switch {
		case d.Removed || !isDecided(&d) && !d.Entering:
			t.retained.Add(retainUntil(&d).Time(), handle)
		case isDecided(&d):
			t.removals = append(t.removals, Removal{handle, d})
		default:
			t.inherited[handle] = true
			t.retained.Add(owner.Now().Add(maxEnteringTime).Time(), handle)
		}
	}
	return t
}

// isDecided reports whether the original has no more use.
func isDecided(d *journal.Delayed) bool { return d.Why != "" || d.Seq != 0 }

// Get returns what is known of a job; the zero value if nothing is. A job that was removed is known for [Memory] at least.
func (t *Table) Get(handle string) journal.Delayed {
	if d, ok := t.state.Delayed[handle]; ok {
		return d
	}
	return t.recall(handle)
}

func (t *Table) set(handle string, d journal.Delayed) {
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: handle, Delayed: &d})
	t.index(handle, &d)
}

// entryOf returns the entry of a job, which is a new one if it has none.
func (t *Table) entryOf(job *Job) journal.Delayed {
	d := t.Get(job.Handle)
	if d.Line != "" {
		return d
	}
	d.Line = job.Line
	if until := t.holdsUntil(journal.InstantOf(job.Published)); until != 0 && t.hasFreeID(job) {
		d.ID, d.Holds = job.ID, until
	}
	return d
}

// Enter reports whether a job that is due is to be copied into the queue. If not, the leader removes it.
func (t *Table) Enter(job *Job) bool {
	before := t.Get(job.Handle)
	if isDecided(&before) {
		if before.Removed { // JetStream has stored it again, or has lost the deletion
			t.removals = append(t.removals, Removal{job.Handle, before})
		}
		return false
	}
	d := t.entryOf(job)
	d.Doubt = d.Doubt || d.Removed || t.inherited[job.Handle] || !job.Due || t.mayBeClaimedLate(job)
	d.Entering, d.Removed = true, false
	delete(t.inherited, job.Handle)
	if d != before {
		t.set(job.Handle, d)
		t.copying.Add(t.owner.Now().Add(moverTimeout).Time(), job.Handle)
	}
	return true
}

// Refuses reports whether a message of the queue is a copy that does not count. Its handle is input: it speaks only of its own subject.
func (t *Table) Refuses(handle, subject string, seq uint64) bool {
	d := t.Get(handle)
	return d.Line == subject && isDecided(&d) && d.Seq != seq
}

// Admit decides about a message of the queue that has a handle, and reports whether it is a job.
func (t *Table) Admit(handle, subject string, seq uint64) bool {
	d := t.Get(handle)
	if d.Line != subject || isDecided(&d) || !d.Entering {
		return !t.Refuses(handle, subject, seq)
	}
	d.Seq = seq
	if _, kept := t.state.Delayed[handle]; !kept {
		t.remember(handle, d)
		return true
	}
	t.set(handle, d)
	if !d.Removed {
		t.copied.Add(t.owner.Now().Add(moverTimeout).Time(), handle)
	}
	return true
}

// End ends a job that is delayed. It returns false if that has ended before, or has entered the queue.
func (t *Table) End(job *Job, why string) bool {
	d := t.entryOf(job)
	if isDecided(&d) {
		return false
	}
	due, _ := names.ParseHandle(job.Handle)
	d.At, d.Rank = t.owner.Now(), t.owner.Known()
	d.Doubt = d.Doubt || d.Entering || !job.Due && journal.InstantOf(due) < d.At.Add(dueMargin)
	d.Why, d.Removed, d.ID, d.Kind, d.Published = why, false, job.ID, job.Kind, journal.InstantOf(job.Published)
	d.Lock, d.LockLimit, d.Overwrite = job.Lock, job.LockLimit, job.Overwrite
	switch {
	case why == journal.Superfluous:
		d.Holds = 0
	case job.Published.IsZero() && journal.Withdraws(why) && t.hasFreeID(job): // JetStream may still suppress its id
		d.Holds = t.holdsUntil(d.At)
	}
	t.set(job.Handle, d)
	t.removals = append(t.removals, Removal{job.Handle, d})
	return true
}

// Removals returns the originals that are to be deleted since the last call. Delete them once the decisions so far are confirmed.
func (t *Table) Removals() []Removal {
	list := t.removals
	t.removals = nil
	return list
}

// Moved notes that a mover has stored the copy of a job and deleted its original. That settles nothing if the job has ended meanwhile.
func (t *Table) Moved(handle string) {
	if d := t.state.Delayed[handle]; d.Entering && d.Why == "" {
		t.Removed(handle)
	}
}

// Removed notes that a [Removal] was carried out.
func (t *Table) Removed(handle string) {
	d, ok := t.state.Delayed[handle]
	if !ok || d.Removed {
		return
	}
	d.Removed = true
	if d.Doubt {
		d.At, d.Rank = t.owner.Now(), t.owner.Known()
	}
	if until := retainUntil(&d); until > t.owner.Now() {
		t.set(handle, d)
		t.retained.Add(until.Time(), handle)
		return
	}
	t.forget(handle, d)
}
