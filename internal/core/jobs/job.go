package jobs

import (
	"iter"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// State is a stage in a job's life cycle.
type State uint8

// The states of a job. The package comment shows the transitions.
const (
	Ready      State = iota // it was returned to the queue, and may start
	Running                 // a worker is running it
	Revoking                // it was cancelled or has timed out, and keeps its slot until its handler has stopped
	BackingOff              // it waits for a backoff or a snooze to end
	GivenUp                 // it is about to become a dead letter
	Fresh                   // it is still in the backlog
	Finished
)

// states is the number of states in which a job has a table entry. isolations is the number of crash isolation modes.
const (
	states     = int(Fresh)
	isolations = int(journal.Alone) + 1
)

// HasSlot reports whether a job in this state occupies a slot, and so counts as in flight.
func (s State) HasSlot() bool { return s == Running || s == Revoking }

// ExemptionOf returns the exemption of a job in the table with the given attempt history.
func ExemptionOf(past journal.Past) holds.Exemption {
	switch {
	case past.Pause.Interrupts():
		return holds.FromRates
	case past.Payment != journal.Unpaid && past.Pause != journal.ForBudget:
		return holds.FromBudgets
	}
	return holds.FromStorage
}

// Job is an entry of the table. The table's owner may modify only Told, AskedToGiveWay, Signalled and Ticket.
type Job struct {
	Seq            uint64
	State          State
	Isolation      journal.Isolation
	Told           bool            // the reply to a heartbeat has told the agent that this attempt is revoked
	AskedToGiveWay bool            // the leader has told this run to give up its slot
	Signalled      bool            // a signal may have been stored during this run
	exemption      holds.Exemption // holds.NotExempt unless the job is ready
	parked         bool            // see Table.Park
	counted        counted         // the counts outside the indexes that include it
	Subject        string
	Group          *Group
	Since          journal.Instant  // when it started; for a waiting job, when it may start
	Ticket         fairshare.Ticket // the fair-share ticket of the running attempt

	holder *holder         // the agent that runs it; nil unless it occupies a slot
	due    journal.Instant // when its next backoff, timeout or TTL ends; 0 means never
}

// counted is a set of counts that include a job. They share a byte, because a leader can hold a million jobs.
type counted uint8

const (
	countedAsStored counted = 1 << iota // see Table.StoredOn
	countedAsPaused                     // see Table.OnPause
)

// Counts holds the number of jobs in each state and crash isolation mode.
type Counts struct {
	n      [states][isolations]int32
	exempt [holds.FromRates]int32 // the ready jobs with each exemption, beginning with holds.FromStorage
}

// CountExempt returns the number of ready jobs that have at least the given exemption, which must not be NotExempt.
func (c *Counts) CountExempt(least holds.Exemption) (n int) {
	for _, count := range c.exempt[least-1:] {
		n += int(count)
	}
	return n
}

func (c *Counts) add(j *Job, n int32) {
	c.n[j.State][j.Isolation] += n
	if j.exemption != holds.NotExempt {
		c.exempt[j.exemption-1] += n
	}
}

// Count returns the number of jobs in the state s, which must not be Fresh or Finished.
func (c *Counts) Count(s State) int {
	n := &c.n[s]
	return int(n[journal.Shared] + n[journal.Suspect] + n[journal.Alone])
}

// CountOf returns the number of jobs that are in the state s and have the crash isolation mode i.
func (c *Counts) CountOf(s State, i journal.Isolation) int { return int(c.n[s][i]) }

// InFlight returns the number of jobs that occupy a slot: running jobs, and revoked jobs whose handlers have not
// stopped.
func (c *Counts) InFlight() int { return c.Count(Running) + c.Count(Revoking) }

// Group is a set of jobs of one priority level that are scheduled together, usually those of one tenant. The table's
// owner creates groups, and the table adds and removes their jobs.
type Group struct {
	Level int
	Owner any
	Counts
	jobs ordered.Set
}

func groupTag(s State, i journal.Isolation) int64 { return int64(int(s)*isolations + int(i)) }

// parkedTag is the tag of parked jobs in a group's index. It is greater than the tag of any state.
const parkedTag = int64(states * isolations)

// exemptTag returns the tag of the ready jobs that are exempt from budgets or rates. It is greater than parkedTag.
func exemptTag(e holds.Exemption, i journal.Isolation) int64 {
	return parkedTag + int64(int(e)*isolations+int(i))
}

func (j *Job) groupTag() int64 {
	switch {
	case j.parked:
		return parkedTag
	case j.exemption >= holds.FromBudgets:
		return exemptTag(j.exemption, j.Isolation)
	}
	return groupTag(j.State, j.Isolation)
}

// Len returns the number of the group's jobs.
func (g *Group) Len() int { return g.jobs.Len() }

// NextReady returns the sequence of the group's next job that is ready to start again and has the given crash isolation
// mode. It considers only sequences greater than the given one, and returns 0 if there is no such job.
func (g *Group) NextReady(i journal.Isolation, after uint64) uint64 {
	if g.n[Ready][i] == 0 {
		return 0
	}
	if g.CountExempt(holds.FromBudgets) == 0 {
		return g.jobs.Next(after, groupTag(Ready, i))
	}
	return g.jobs.Next(after, groupTag(Ready, i), exemptTag(holds.FromBudgets, i), exemptTag(holds.FromRates, i))
}

// FirstReady returns the sequence of the job that should start first, among the group's ready jobs that have the given
// crash isolation mode and at least the given exemption. An interrupted job goes before the others, and otherwise the
// oldest job does. FirstReady returns 0 if there is no such job.
func (g *Group) FirstReady(i journal.Isolation, least holds.Exemption) uint64 {
	if g.n[Ready][i] == 0 || least == holds.FromAll {
		return 0
	}
	if seq := g.jobs.Next(0, exemptTag(holds.FromRates, i)); seq != 0 || least == holds.FromRates {
		return seq
	}
	if least == holds.FromBudgets {
		return g.jobs.Next(0, exemptTag(holds.FromBudgets, i))
	}
	return g.NextReady(i, 0)
}

// Ascend yields the sequences of the group's jobs that are in the given state, in ascending order. It starts above the
// given sequence.
func (g *Group) Ascend(s State, after uint64) iter.Seq[uint64] {
	tags := []int64{groupTag(s, journal.Shared), groupTag(s, journal.Suspect), groupTag(s, journal.Alone)}
	if s == Ready {
		tags = append(tags, parkedTag)
		for i := range journal.Alone + 1 {
			tags = append(tags, exemptTag(holds.FromBudgets, i), exemptTag(holds.FromRates, i))
		}
	}
	return g.jobs.Ascend(after, tags...)
}

// Holder returns the incarnation id of the agent that runs the job, or "" if the job occupies no slot.
func (j *Job) Holder() string {
	if j.holder == nil {
		return ""
	}
	return j.holder.incarnation
}
