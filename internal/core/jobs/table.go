package jobs

import (
	"cmp"
	"iter"
	"time"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/mapcursor"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// Grace is how long the leader waits after a job's timeout before it revokes the job. The agent that runs the job
// enforces the timeout itself, and its timer starts a little later than the leader's.
const Grace = time.Second

// Owner is the interface through which a table calls the queue that owns it.
type Owner interface {
	// GroupOf returns the group for a subject, and creates it if necessary.
	GroupOf(subject string) *Group
	// Now returns the current time on the owner's clock.
	Now() journal.Instant
	// Instant converts a time to the owner's clock.
	Instant(time.Time) journal.Instant
	// Expiry converts an expiry time from the journal to the owner's clock. 0 means never.
	Expiry(journal.Instant) journal.Instant
	// Moved is called when a job enters the table, changes its state or leaves the table. It must not call the table.
	Moved(subject string, from, to State)
	// Loaded is called for each job that is loaded from the journal's state after [Table.Reset].
	Loaded(*Job)
}

// Table indexes the jobs of one queue that have left the backlog and have not ended. Create it with [New], then call
// [Table.Reset].
type Table struct {
	Counts
	// OnPause, unless it is nil, is called with 1 when a job begins to back off because it has paused between its steps,
	// and with -1 when that ends. After a [Table.Reset], the owner must count from 0.
	OnPause func(j *Job, n int)

	state  *journal.State
	owner  Owner
	loader loader

	jobs    map[uint64]*Job
	levels  []Counts
	byAge   ordered.Set   // tagged with level and state
	byDue   []ordered.Set // one set for each level, tagged with the due time
	holders map[string]*holder
	stored  map[string]int // see StoredOn
}

// holder lists the jobs that one agent process is running. The process is identified by its incarnation id.
type holder struct {
	incarnation string
	jobs        ordered.Set
}

func ageTag(level int, s State) int64 { return int64(level*states + int(s)) }

// New returns a table that derives its jobs from the journal's state. Call [Table.Reset] before using it.
func New(state *journal.State, owner Owner) *Table {
	return &Table{state: state, owner: owner, loader: loader{pending: [][]ordered.Entry{listJobs(state)}}}
}

// Apply applies a journal operation to the journal's state, and updates the table. If the operation changes a single
// job, Apply returns a copy of the job from before the change, and the job's new state. For any other operation, it
// returns an empty job in the state [Fresh], and Fresh as the new state.
//
// Do not pass a [journal.Cut]. A leader applies that to the state before it builds the table.
func (t *Table) Apply(now journal.Instant, op *journal.Op) (was Job, is State) {
	if t.Loading() {
		t.Get(op.Seq) // load the job as it is before the operation
	}
	t.state.Apply(op)
	switch op.Kind {
	case journal.Out, journal.Back, journal.Done, journal.Release:
		return t.move(now, op.Seq)
	}
	return Job{State: Fresh}, Fresh
}

// NextDue returns the earliest time at which a backoff, timeout or TTL ends in a priority level, or 0 if there is none.
func (t *Table) NextDue(level int) journal.Instant {
	e, _ := t.byDue[level].From(ordered.Entry{})
	return journal.Instant(e.Tag)
}

// Advance handles the earliest due timer of a priority level, and returns the timer's job. It returns nil if no timer
// is due. The effect depends on the timer:
//
//   - If a backoff has ended, the job moves from BackingOff to Ready.
//   - If a running job has timed out, it moves from Running to Revoking.
//   - If a waiting job's TTL has ended, the job stays unchanged and the second result is true. The caller must then
//     finish the job.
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

// facts describes a job as derived from the journal's state and the current time.
type facts struct {
	state                State
	isolation            journal.Isolation
	exemption            holds.Exemption
	cancelled, paused    bool
	subject, incarnation string
	since, due           journal.Instant
	expires              journal.Instant
}

// factsOf derives a job's state and timers from the journal's state and the time now. It changes nothing. A job that is
// not running, returned or revoked is reported as Finished.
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
		if !b.Past.Pause.Protects() {
			f.expires = t.owner.Expiry(b.Expires)
		}
		f.due = f.expires
		if f.since > now {
			f.state, f.due, f.paused = BackingOff, min(f.since, cmp.Or(f.expires, f.since)), b.Past.Pause != 0
		} else {
			f.exemption = ExemptionOf(b.Past)
		}
		return f
	}
	if r, ok := t.state.Ledger.Revoked[seq]; ok {
		return facts{state: Revoking, cancelled: true, subject: r.Line, incarnation: r.Holder.Boot, since: r.Started}
	}
	return facts{state: Finished}
}

// move updates a job's entry and all indexes to match the journal's state. It returns a copy of the old entry, and the
// new state. All state changes go through move, so the indexes cannot disagree with each other.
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
			t.countPaused(j, false)
			t.owner.Moved(j.Subject, was.State, Finished)
		}
		return was, Finished
	}
	if j == nil {
		j = &Job{Seq: seq, Subject: f.subject, Group: t.owner.GroupOf(f.subject)}
		t.jobs[seq] = j
	}
	if !was.State.HasSlot() || !f.state.HasSlot() { // otherwise the same attempt continues
		j.Isolation, j.Told, j.AskedToGiveWay, j.Signalled = min(f.isolation, journal.Alone), false, false, false
		if j.Since = f.since; j.Since == 0 {
			j.Since = now
		}
	}
	j.State, j.due, j.exemption, j.parked = f.state, f.due, f.exemption, false
	// Use the state's copy of the string. The old copy may be a slice of a message's headers, and would keep them in
	// memory.
	if j.Subject == f.subject {
		j.Subject = f.subject
	}
	t.link(j, f.incarnation)
	t.countStored(j, !f.cancelled)
	t.countPaused(j, f.paused)
	t.owner.Moved(j.Subject, was.State, j.State)
	return was, j.State
}

// countStored adds a job to its subject's count for [Table.StoredOn] if the flag is true, and removes it from that
// count otherwise. A job is never counted twice.
func (t *Table) countStored(j *Job, counted bool) {
	switch {
	case counted == (j.counted&countedAsStored != 0):
		return
	case counted:
		t.stored[j.Subject]++
	case t.stored[j.Subject] == 1:
		delete(t.stored, j.Subject)
	default:
		t.stored[j.Subject]--
	}
	j.counted ^= countedAsStored
}

// countPaused tells the owner if the job has begun or ceased to be paused.
func (t *Table) countPaused(j *Job, paused bool) {
	if paused == (j.counted&countedAsPaused != 0) || t.OnPause == nil {
		return
	}
	j.counted ^= countedAsPaused
	if paused {
		t.OnPause(j, 1)
	} else {
		t.OnPause(j, -1)
	}
}

// StoredOn returns the number of the table's jobs on a subject. It excludes cancelled jobs, which the journal counts as
// finished.
func (t *Table) StoredOn(subject string) int { return t.stored[subject] }

// Subjects returns a cursor over the subjects for which [Table.StoredOn] is not zero.
func (t *Table) Subjects() *mapcursor.Cursor[string] { return mapcursor.Over(t.stored) }

// link adds a job to all counts and indexes. If the job is in flight, the second argument is the id of the agent
// process that runs it.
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

// unlink removes a job from all counts and indexes.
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
	t.add(j, n)
	t.levels[j.Group.Level].add(j, n)
	j.Group.add(j, n)
}

// Park makes [Group.NextReady] skip a job that is ready to start, until the job's entry next changes. The job still
// counts as ready, but not as isolated or exempt, so that no worker or slot is kept for it. Parking is not recorded in
// the journal.
func (t *Table) Park(seq uint64) {
	j := t.jobs[seq]
	t.unlink(j)
	j.parked, j.Isolation, j.exemption = true, journal.Shared, holds.NotExempt
	t.link(j, "")
}

// Get returns the entry of the job seq, or nil if the job is still in the backlog or has finished.
func (t *Table) Get(seq uint64) *Job {
	j := t.jobs[seq]
	if j == nil && t.Loading() {
		return t.load(seq)
	}
	return j
}

// Level returns the job counts of a priority level.
func (t *Table) Level(level int) *Counts { return &t.levels[level] }

// Ascend yields the jobs that are in the given state, in ascending order of sequence. It starts above the given
// sequence.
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

// Occupying yields the jobs that occupy a slot, in ascending order of sequence. It starts above the given sequence.
func (t *Table) Occupying(after uint64) iter.Seq[*Job] {
	var tags []int64
	for level := range t.levels {
		tags = append(tags, ageTag(level, Running), ageTag(level, Revoking))
	}
	return t.ascendTags(after, tags)
}

// Returned yields the sequences of a priority level's jobs that were put back into the queue, and are either ready to
// start again or in backoff.
func (t *Table) Returned(level int) iter.Seq[uint64] {
	return t.byAge.Ascend(0, ageTag(level, Ready), ageTag(level, BackingOff))
}

// First returns the lowest sequence among a priority level's jobs in the state s, or 0 if there is none.
func (t *Table) First(level int, s State) uint64 { return t.byAge.Next(0, ageTag(level, s)) }

// Oldest returns the lowest sequence among a priority level's jobs in any state, or 0 if there is none.
func (t *Table) Oldest(level int) uint64 {
	var tags [states]int64
	for s := range Fresh {
		tags[s] = ageTag(level, s)
	}
	return t.byAge.Next(0, tags[:]...)
}

// Holders returns the number of agent processes that have at least one job in flight.
func (t *Table) Holders() int { return len(t.holders) }

// Holds returns the number of jobs in flight at the agent process with the given incarnation id.
func (t *Table) Holds(incarnation string) int {
	if h := t.holders[incarnation]; h != nil {
		return h.jobs.Len()
	}
	return 0
}

// HeldBy yields the sequences of the jobs in flight at the agent process with the given incarnation id.
func (t *Table) HeldBy(incarnation string) iter.Seq[uint64] {
	h := t.holders[incarnation]
	if h == nil {
		h = &holder{}
	}
	return h.jobs.Ascend(0, 0)
}
