package history

import (
	"iter"
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobindex"
)

const (
	// maxSteps limits the number of attempt entries in a catalog, because jobs can keep failing without ever ending.
	maxSteps = 1 << 19
	// stepsPerJob is the number of entries needed for a job's attempt history: one for the start and one for the end of
	// each attempt that the API shows.
	stepsPerJob = 2 * api.MaxJobAttempts
	// delayedClass is added to the state's code in the index to mark a job that ended while it was delayed, and so has
	// no sequence.
	delayedClass = 128
)

// End is the catalog's summary of a history entry that records a job's final state. It includes the entry's position in
// the history.
type End struct {
	Pos     uint64
	Seq     uint64 // see Summary
	Delayed bool
	State   api.JobState
	Tenant  jobindex.Group
}

func endOf(r jobindex.Row[uint64]) End {
	class := r.Group.Class()
	return End{Pos: r.Pos, Seq: r.Value, Delayed: class >= delayedClass, State: stateCodes[class%delayedClass], Tenant: r.Group}
}

// Catalog is an in-memory index that finds history entries by sequence, id, tenant and state. The zero value is empty.
type Catalog struct {
	ends  jobindex.Index[uint64]      // end entries by id, and by tenant and state; the value is the sequence
	bySeq jobindex.Index[endIdentity] // the same entries, grouped by sequence
	steps jobindex.Index[struct{}]    // step entries, grouped by sequence
	term  int64                       // the newest leadership term that has written a batch
}

// endIdentity distinguishes history entries that have the same sequence. A stream that was restored, or that lost its
// last messages, can assign one sequence to two jobs.
type endIdentity struct {
	owner jobindex.ID // a hash of the tenant and the id; 0 if the entry has neither
	state uint8
	// restored is true for an entry of a batch with [RestoredTerm] or [RestoredBareTerm].
	restored bool
	// mayLackOutput is true only with the first of these.
	mayLackOutput bool
}

func identityOf(s Summary, term int64) endIdentity {
	e := endIdentity{state: uint8(codeOf(s.End)), restored: isRestored(term), mayLackOutput: term == RestoredTerm}
	if s.Key != "" || s.ID != "" {
		e.owner = jobindex.IDOf(s.Key + "\x00" + s.ID)
	}
	return e
}

func (e endIdentity) sameJob(o endIdentity) bool {
	return e.owner == o.owner || e.owner == 0 || o.owner == 0
}

// Add indexes the entries of the batch with the given stream sequence. Batches must be added in ascending order.
//
// If the batch comes from a leader that had already been replaced, Add ignores its entries about attempts. It also
// ignores the final state of any job whose final state is already known, unless that was only restored.
func (c *Catalog) Add(batch uint64, contents Contents) {
	deposed := contents.Term < c.term
	c.term = max(c.term, contents.Term)
	for index, s := range contents.Summaries {
		pos, class := Position(batch, index), codeOf(s.End)
		switch {
		case s.End == "":
			if !deposed {
				c.steps.Add(jobindex.Row[struct{}]{Pos: pos, Group: jobindex.Group(s.Seq)})
			}
			continue
		case s.Delayed:
			class += delayedClass
		case deposed && c.overrules(s, contents.Term):
			continue
		default:
			c.bySeq.Add(jobindex.Row[endIdentity]{Pos: pos, Group: jobindex.Group(s.Seq), Value: identityOf(s, contents.Term)})
		}
		c.ends.Add(jobindex.Row[uint64]{Pos: pos, Group: jobindex.GroupOf(s.Key, class), ID: jobindex.IDOf(s.ID), Value: s.Seq})
	}
}

// newestEnd returns the newest entry that records a final state of the job seq.
func (c *Catalog) newestEnd(seq uint64) (_ endIdentity, found bool) {
	for r := range c.bySeq.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		return r.Value, true
	}
	return endIdentity{}, false
}

// overrules reports whether the catalog has an end that counts for more than s, whose batch names an earlier term.
func (c *Catalog) overrules(s Summary, term int64) bool {
	known, found := c.newestEnd(s.Seq)
	if isRestored(term) { // the journal has confirmed this end, but perhaps not the known one
		return stateCodes[known.state] == api.JobDone && known.sameJob(identityOf(s, term))
	}
	return found && (!known.restored || s.End != api.JobDone)
}

// WithoutKnown returns the contents of the next batch, with a blank summary in place of each restored end that the catalog
// already has. So no tenant's usage counts that job twice.
func (c *Catalog) WithoutKnown(contents Contents) Contents {
	if isRestored(contents.Term) {
		contents.Summaries = slices.Clone(contents.Summaries)
		for i, s := range contents.Summaries {
			if c.overrules(s, contents.Term) {
				contents.Summaries[i] = Summary{Seq: s.Seq}
			}
		}
	}
	return contents
}

// Ends returns the positions of the history entries that record a job's final state, newest first. If several jobs have
// had the given sequence, it selects the latest of them.
//
// A job has several such entries if a leader wrote one twice, or wrote one that the journal never confirmed. The newest
// entry is authoritative, so Ends omits the entries that have a different state.
func (c *Catalog) Ends(seq uint64) []uint64 { return c.EndsWith(seq, math.MaxUint64) }

// EndsWith is like [Catalog.Ends], but selects the job whose final state is recorded at pos. This matters if several
// jobs have had the sequence seq.
func (c *Catalog) EndsWith(seq, pos uint64) (list []uint64) {
	var wanted, newest endIdentity
	for r := range c.bySeq.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		if r.Pos <= pos {
			wanted = r.Value
			break
		}
	}
	for r := range c.bySeq.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		if r.Value.sameJob(wanted) && (len(list) == 0 || r.Value.state == newest.state) {
			newest = r.Value
			list = append(list, r.Pos)
		}
	}
	return list
}

// HasDone reports whether the newest final state that is recorded for the job seq is "done". A restored end does not count
// if it may lack the job's output.
func (c *Catalog) HasDone(seq uint64) bool {
	known, _ := c.newestEnd(seq)
	return stateCodes[known.state] == api.JobDone && !known.mayLackOutput
}

// IsListed reports whether a list of jobs should show this entry. The history can record a job's final state several
// times, and IsListed is true for exactly one of those entries.
func (c *Catalog) IsListed(e End) bool {
	if e.Delayed {
		return true
	}
	ends := c.EndsWith(e.Seq, e.Pos)
	return len(ends) > 0 && ends[len(ends)-1] == e.Pos
}

// LatestAt returns the ended job whose entry is at pos. It returns false if there is none, or if that job has a later entry.
func (c *Catalog) LatestAt(pos uint64) (End, bool) {
	for e := range c.Below(pos + 1) {
		return e, e.Pos == pos && (e.Delayed || slices.Index(c.EndsWith(e.Seq, pos), pos) == 0)
	}
	return End{}, false
}

// Steps returns the positions of the latest and the earliest history entries that record the attempts of the job with
// the given sequence, newest first. The earliest are more than two, because each snooze of the first attempt adds one.
func (c *Catalog) Steps(seq uint64) []uint64 {
	var list []uint64
	for r := range c.steps.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		if len(list) == 2*stepsPerJob {
			list = slices.Delete(list, stepsPerJob, stepsPerJob+1)
		}
		list = append(list, r.Pos)
	}
	return list
}

// StepByID performs one bounded step of a search by job id, and advances the cursor w. It yields the ended jobs that it
// finds for the given id hash, newest first. Different ids can share a hash, so the caller must confirm each match.
func (c *Catalog) StepByID(id jobindex.ID, w *jobindex.Walk) iter.Seq[End] {
	return asEnds(c.ends.StepByID(id, w))
}

// Below yields the ended jobs whose entries come before pos, newest first.
func (c *Catalog) Below(pos uint64) iter.Seq[End] { return asEnds(c.ends.Below(pos)) }

func asEnds(rows iter.Seq[jobindex.Row[uint64]]) iter.Seq[End] {
	return func(yield func(End) bool) {
		rows(func(r jobindex.Row[uint64]) bool { return yield(endOf(r)) })
	}
}

// DropBelow removes the entries of all batches that were stored before the batch with the given stream sequence.
func (c *Catalog) DropBelow(batch uint64) {
	pos := Position(batch, 0)
	c.ends.DropBelow(pos)
	c.bySeq.DropBelow(pos)
	c.steps.DropBelow(pos)
}

// KeepNewest shrinks the catalog to the given number of most recently ended jobs. It returns the sequence of the oldest
// batch that is still needed, or 0 if it removed no ended job.
func (c *Catalog) KeepNewest(ends int) uint64 {
	c.steps.KeepNewest(maxSteps)
	oldest := c.ends.KeepNewest(ends)
	c.bySeq.DropBelow(oldest)
	c.steps.DropBelow(Position(BatchOf(oldest), 0))
	return BatchOf(oldest)
}
