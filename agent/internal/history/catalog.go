package history

import (
	"iter"
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
)

const (
	// maxSteps bounds the steps in a catalog, since jobs can fail for ever without ending.
	maxSteps = 1 << 19
	// stepsPerJob is how many steps tell a job's story: the start and the end of each attempt that is shown.
	stepsPerJob = 2 * api.MaxJobAttempts
	// delayedClass is added to the class of an end without a sequence.
	delayedClass = 128
)

// End points to the end of a job.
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

// Catalog finds entries by sequence, id, tenant and state. The zero value is empty.
type Catalog struct {
	ends  jobindex.Index[uint64]      // by id, and by tenant and state; the value is the sequence
	bySeq jobindex.Index[endIdentity] // the same ends, grouped by sequence
	steps jobindex.Index[struct{}]    // grouped by sequence
	term  int64                       // the newest that has written
}

// endIdentity tells the ends of one sequence apart. A stream that was restored, or has lost its end, gives a sequence to two jobs.
type endIdentity struct {
	owner jobindex.ID // of the tenant and the id; 0 if the entry has neither
	state uint8
}

func identityOf(s Summary) endIdentity {
	e := endIdentity{state: uint8(codeOf(s.End))}
	if s.Key != "" || s.ID != "" {
		e.owner = jobindex.IDOf(s.Key + "\x00" + s.ID)
	}
	return e
}

func (e endIdentity) sameJob(o endIdentity) bool {
	return e.owner == o.owner || e.owner == 0 || o.owner == 0
}

// Add adds a batch. Batches are added in the order of their sequences.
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
		case deposed && len(c.Ends(s.Seq)) > 0:
			continue
		default:
			c.bySeq.Add(jobindex.Row[endIdentity]{Pos: pos, Group: jobindex.Group(s.Seq), Value: identityOf(s)})
		}
		c.ends.Add(jobindex.Row[uint64]{Pos: pos, Group: jobindex.GroupOf(s.Key, class), ID: jobindex.IDOf(s.ID), Value: s.Seq})
	}
}

// Ends returns the positions of the ends of the latest job with a sequence, newest first. There are several when a leader wrote one that
// its journal never confirmed, or wrote it twice. The newest counts, and those with another state are left out.
func (c *Catalog) Ends(seq uint64) []uint64 { return c.EndsWith(seq, math.MaxUint64) }

// EndsWith is Ends for the job that has an end at a position.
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

// HasDone reports whether a job's newest end says that it is done.
func (c *Catalog) HasDone(seq uint64) bool {
	for r := range c.bySeq.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		return stateCodes[r.Value.state] == api.JobDone
	}
	return false
}

// Lists reports whether an end stands for its job in lists. Exactly one end of each job does.
func (c *Catalog) Lists(e End) bool {
	if e.Delayed {
		return true
	}
	ends := c.EndsWith(e.Seq, e.Pos)
	return len(ends) > 0 && ends[len(ends)-1] == e.Pos
}

// Steps returns the positions of a job's latest steps, newest first.
func (c *Catalog) Steps(seq uint64) (list []uint64) {
	for r := range c.steps.ByGroup(jobindex.Group(seq), math.MaxUint64) {
		if list = append(list, r.Pos); len(list) == stepsPerJob {
			break
		}
	}
	return list
}

// StepByID takes one step of a walk, and yields its ends that may have an id, newest first.
func (c *Catalog) StepByID(id jobindex.ID, w *jobindex.Walk) iter.Seq[End] {
	return asEnds(c.ends.StepByID(id, w))
}

// Below yields the ends below a position, newest first.
func (c *Catalog) Below(pos uint64) iter.Seq[End] { return asEnds(c.ends.Below(pos)) }

func asEnds(rows iter.Seq[jobindex.Row[uint64]]) iter.Seq[End] {
	return func(yield func(End) bool) {
		rows(func(r jobindex.Row[uint64]) bool { return yield(endOf(r)) })
	}
}

// DropBelow forgets the batches below a sequence.
func (c *Catalog) DropBelow(batch uint64) {
	pos := Position(batch, 0)
	c.ends.DropBelow(pos)
	c.bySeq.DropBelow(pos)
	c.steps.DropBelow(pos)
}

// KeepNewest forgets all but the newest so many ends. It returns the oldest batch that is still needed, or 0 if it forgot none.
func (c *Catalog) KeepNewest(ends int) uint64 {
	c.steps.KeepNewest(maxSteps)
	oldest := c.ends.KeepNewest(ends)
	c.bySeq.DropBelow(oldest)
	c.steps.DropBelow(Position(BatchOf(oldest), 0))
	return BatchOf(oldest)
}
