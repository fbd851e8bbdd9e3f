package jobs

import (
	"cmp"
	"iter"
	"time"

	"github.com/fairlead/fairlead/agent/internal/mapcursor"
	"github.com/fairlead/fairlead/agent/internal/ordered"
	"github.com/fairlead/fairlead/agent/journal"
)

// Grace is how long after its time limit a job is revoked here. The agent that holds the job enforces the limit itself, and its clock
// starts a little later.
const Grace = time.Second

// Owner is the queue that a table serves.
type Owner interface {
	// GroupOf finds or makes the group of a subject.
	GroupOf(subject string) *Group
	// Now reads the owner's clock.
	Now() journal.Instant
	// Instant converts a time to the owner's clock.
	Instant(time.Time) journal.Instant
	// Expiry converts an expiry that the journal keeps to the owner's clock. 0 is never.
	Expiry(journal.Instant) journal.Instant
	// Moved is called when a job on a subject has entered the table, changed its state or left. It must not call the table.
	Moved(subject string, from, to State)
	// Loaded is called when a job has come into the table from the state, after [Table.Reset].
	Loaded(*Job)
}

// Table is the jobs of one queue. Make one with [New], then call [Table.Reset].
type Table struct {
	Counts
	state  *journal.State
	owner  Owner
	loader loader

	jobs    map[uint64]*Job
	levels  []Counts
	byAge   ordered.Set   // tagged with level and state
	byDue   []ordered.Set // by level; tagged with the time
	holders map[string]*holder
	stored  map[string]int // see StoredOn
}

// holder is a run of an agent, and the jobs that it has.
type holder struct {
	incarnation string
	jobs        ordered.Set
}

func ageTag(level int, s State) int64 { return int64(level*states + int(s)) }

// New returns a table over a state.
func New(state *journal.State, owner Owner) *Table {
	return &Table{state: state, owner: owner, loader: loader{pending: [][]ordered.Entry{listJobs(state)}}}
}

// Apply carries out an operation on the state and the table. If it concerns a job, it returns the job before and its state after;
// otherwise both states are Fresh.
func (t *Table) Apply(now journal.Instant, op *journal.Op) (was Job, is State) {
	if t.Loading() {
		t.Get(op.Seq) // as it is before the operation
	}
	t.state.Apply(op)
	switch op.Kind {
	case journal.Out, journal.Back, journal.Done, journal.Release:
		return t.move(now, op.Seq)
	case journal.Cut:
		for seq := range t.jobs { // each by itself
			if seq >= op.Seq {
				t.move(now, seq)
			}
		}
	}
	return Job{State: Fresh}, Fresh
}

// NextDue returns when the next backoff, time limit or TTL of a level ends; 0 is never.
func (t *Table) NextDue(level int) journal.Instant {
	e, _ := t.byDue[level].From(ordered.Entry{})
	return journal.Instant(e.Tag)
}

// Advance moves on one job of a level whose time has come, from BackingOff to Ready or from Running to Revoking. A job that waits and
// has expired stays as it is, for the owner to finish. It returns nil if there is none.
func (t *Table) Advance(now journal.Instant, level int) (j *Job, expired bool) {
	e, ok := t.byDue[level].From(ordered.Entry{})
	if !ok || journal.Instant(e.Tag) > now {
		return nil, false
	}
	if expires := t.factsOf(now, e.Seq).expires; expires != 0 && expires <= now {
		return t.jobs[e.Seq], true
	}
	t.move(now, e.Seq)
	return t.jobs[e.Seq], false
}

// facts is what the journal and the time say about a job.
type facts struct {
	state                State
	isolation            journal.Isolation
	cancelled            bool
	subject, incarnation string
	since, due           journal.Instant
	expires              journal.Instant
}

func (t *Table) factsOf(now journal.Instant, seq uint64) facts {
	if r, ok := t.state.Out[seq]; ok {
		f := facts{state: Running, isolation: r.Past.Isolation, subject: r.Line, incarnation: r.Boot, since: r.Terms.Started}
		if r.Terms.Timeout > 0 {
			if f.due = f.since.Add(r.Terms.Timeout).Add(Grace); f.due <= now {
				f.state, f.due = Revoking, 0
			}
		}
		return f
	}
	if b, ok := t.state.Back[seq]; ok {
		f := facts{state: Ready, isolation: b.Past.Isolation, subject: b.Line, since: t.owner.Instant(b.Until)}
		if b.Final != "" {
			f.state = GivenUp
			return f
		}
		f.expires = t.owner.Expiry(b.Expires)
		f.due = f.expires
		if f.since > now {
			f.state, f.due = BackingOff, min(f.since, cmp.Or(f.expires, f.since))
		}
		return f
	}
	if r, ok := t.state.Ledger.Revoked[seq]; ok {
		return facts{state: Revoking, cancelled: true, subject: r.Line, incarnation: r.Holder.Boot, since: r.Started}
	}
	return facts{state: Finished}
}

// move brings a job's entry and all indexes in line with its facts. Nothing else changes them.
func (t *Table) move(now journal.Instant, seq uint64) (was Job, is State) {
	f := t.factsOf(now, seq)
	j := t.jobs[seq]
	was = Job{Seq: seq, State: Fresh}
	if j != nil {
		was = *j
		t.unlink(j)
	}
	if f.state == Finished {
		if j != nil {
			delete(t.jobs, seq)
			t.countStored(j, false)
			t.owner.Moved(j.Subject, was.State, Finished)
		}
		return was, Finished
	}
	if j == nil {
		j = &Job{Seq: seq, Subject: f.subject, Group: t.owner.GroupOf(f.subject)}
		t.jobs[seq] = j
	}
	if !was.State.HasSlot() || !f.state.HasSlot() { // otherwise it is still the same attempt
		j.Isolation, j.Told = min(f.isolation, journal.Alone), false
		if j.Since = f.since; j.Since == 0 {
			j.Since = now
		}
	}
	j.State, j.due, j.parked = f.state, f.due, false
	if j.Subject == f.subject { // take the state's copy: the earlier one may hold on to a message's headers
		j.Subject = f.subject
	}
	t.link(j, f.incarnation)
	t.countStored(j, !f.cancelled)
	t.owner.Moved(j.Subject, was.State, j.State)
	return was, j.State
}

func (t *Table) countStored(j *Job, counted bool) {
	switch {
	case counted == j.counted:
	case counted:
		t.stored[j.Subject]++
	case t.stored[j.Subject] == 1:
		delete(t.stored, j.Subject)
	default:
		t.stored[j.Subject]--
	}
	j.counted = counted
}

// StoredOn returns the number of jobs on a subject. It leaves out cancelled ones, which the state counts as finished.
func (t *Table) StoredOn(subject string) int { return t.stored[subject] }

// Subjects walks through the subjects that have such jobs.
func (t *Table) Subjects() *mapcursor.Cursor[string] { return mapcursor.Over(t.stored) }

func (t *Table) link(j *Job, incarnation string) {
	t.addCount(j, 1)
	j.Group.jobs.Add(ordered.Entry{Tag: j.groupTag(), Seq: j.Seq})
	t.byAge.Add(ordered.Entry{Tag: ageTag(j.Group.Level, j.State), Seq: j.Seq})
	if j.due != 0 {
		t.byDue[j.Group.Level].Add(ordered.Entry{Tag: int64(j.due), Seq: j.Seq})
	}
	if !j.State.HasSlot() {
		return
	}
	if j.holder = t.holders[incarnation]; j.holder == nil {
		j.holder = &holder{incarnation: incarnation}
		t.holders[incarnation] = j.holder
	}
	j.holder.jobs.Add(ordered.Entry{Seq: j.Seq})
}

func (t *Table) unlink(j *Job) {
	t.addCount(j, -1)
	j.Group.jobs.Remove(ordered.Entry{Tag: j.groupTag(), Seq: j.Seq})
	t.byAge.Remove(ordered.Entry{Tag: ageTag(j.Group.Level, j.State), Seq: j.Seq})
	if j.due != 0 {
		t.byDue[j.Group.Level].Remove(ordered.Entry{Tag: int64(j.due), Seq: j.Seq})
	}
	if h := j.holder; h != nil {
		j.holder = nil
		if h.jobs.Remove(ordered.Entry{Seq: j.Seq}); h.jobs.Len() == 0 {
			delete(t.holders, h.incarnation)
		}
	}
}

func (t *Table) addCount(j *Job, n int32) {
	t.n[j.State][j.Isolation] += n
	t.levels[j.Group.Level].n[j.State][j.Isolation] += n
	j.Group.n[j.State][j.Isolation] += n
}

// Park hides a ready job from [Group.NextReady] until its next change. It still counts as ready. The journal does not know of this.
func (t *Table) Park(seq uint64) {
	j := t.jobs[seq]
	t.unlink(j)
	j.parked = true
	t.link(j, "")
}

// Get returns a job; nil if it is fresh or finished.
func (t *Table) Get(seq uint64) *Job {
	j := t.jobs[seq]
	if j == nil && t.Loading() {
		return t.load(seq)
	}
	return j
}

// Level returns the counts of a level.
func (t *Table) Level(level int) *Counts { return &t.levels[level] }

// Ascend yields the jobs in a state whose sequence is above after.
func (t *Table) Ascend(s State, after uint64) iter.Seq[*Job] {
	var tags []int64
	for level := 0; level < len(t.levels) && s < Fresh; level++ {
		tags = append(tags, ageTag(level, s))
	}
	return t.ascendTags(after, tags)
}

func (t *Table) ascendTags(after uint64, tags []int64) iter.Seq[*Job] {
	return func(yield func(*Job) bool) {
		t.byAge.Ascend(after, tags...)(func(seq uint64) bool { return yield(t.jobs[seq]) })
	}
}

// Occupying yields the jobs that have a slot and whose sequence is above after.
func (t *Table) Occupying(after uint64) iter.Seq[*Job] {
	var tags []int64
	for level := range t.levels {
		tags = append(tags, ageTag(level, Running), ageTag(level, Revoking))
	}
	return t.ascendTags(after, tags)
}

// Returned yields the sequences of a level's jobs that are ready or backing off.
func (t *Table) Returned(level int) iter.Seq[uint64] {
	return t.byAge.Ascend(0, ageTag(level, Ready), ageTag(level, BackingOff))
}

// First returns the lowest sequence of a level's jobs in a state; 0 if there is none.
func (t *Table) First(level int, s State) uint64 { return t.byAge.Next(0, ageTag(level, s)) }

// Oldest returns the lowest sequence of all of a level's jobs; 0 if there is none.
func (t *Table) Oldest(level int) uint64 {
	var tags [states]int64
	for s := range Fresh {
		tags[s] = ageTag(level, s)
	}
	return t.byAge.Next(0, tags[:]...)
}

// Holders returns how many runs of agents have jobs.
func (t *Table) Holders() int { return len(t.holders) }

// Holds returns how many jobs a run of an agent has.
func (t *Table) Holds(incarnation string) int {
	if h := t.holders[incarnation]; h != nil {
		return h.jobs.Len()
	}
	return 0
}

// HeldBy yields the sequences of the jobs that a run of an agent has.
func (t *Table) HeldBy(incarnation string) iter.Seq[uint64] {
	h := t.holders[incarnation]
	if h == nil {
		h = &holder{}
	}
	return h.jobs.Ascend(0, 0)
}
