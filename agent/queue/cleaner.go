package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/backlog"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/internal/core/sources"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// maxPurgeDistance is how many sequences before the stream's end a filtered purge may begin and still be worth its
// cost. Searching that far takes the server 100 to 300 ms, during which the stream serves no reads or publishes.
const maxPurgeDistance = 300_000

// cleaner chooses the finished messages that may be removed from the stream. It only reads the journal's state, the job
// table and the backlog; the queue writes each choice into the journal.
//
// Removing an unfinished job would lose it, so the cleaner chooses a range only if the range provably has none. The job
// table knows all jobs that have started. For jobs that have never started, the backlog's reads must agree with an
// independent count from the stream's leader.
type cleaner struct {
	def      *config.Queue
	state    *journal.State
	jobs     *jobs.Table
	sources  *sources.Table
	accounts *accounts
	backlog  *backlog.Backlog // Queue.Forget replaces this field and keyed
	keyed    bool             // the queue tracks tenants separately

	ages       ageTracker
	nextSurvey int          // the number of finished messages that triggers the next survey
	peak       int          // the highest number of unfinished messages since the last purge of a level
	purges     []journal.Op // purges that were chosen but not yet returned
	erasures   erasures
}

// keepRule reports whether a finished message has to stay in the stream for now.
type keepRule func(seq uint64, m journal.Remain) bool

// stored returns the number of messages in the stream according to the queue's own counts, including finished messages.
func (c *cleaner) stored() int {
	return c.state.Remains.Len() + len(c.state.Out) + len(c.state.Back) + c.backlog.Waiting()
}

// choose returns the next removal of finished messages, and whether another removal may follow at once. [Queue.Clean]
// describes the parameters. The backlog must have a complete listing of the stream.
func (c *cleaner) choose(now time.Time, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	finished := c.state.Remains.Len()
	if finished == 0 {
		c.peak, c.purges = c.stored(), nil
		return op, false
	}
	c.peak = max(c.peak, c.stored()-finished)
	horizon := c.ages.dedupHorizon(now, c.def.DedupWindow)
	needed := func(seq uint64, m journal.Remain) bool {
		return !all && (!m.Plain && seq > horizon || !c.sources.Scanned(seq))
	}
	c.classifyErased(now, needed)
	erased := c.chooseErased(all, !garbage.NoPurges, batch)
	if erased.Kind != journal.Clean || c.erasures.overwrote { // overwriting is slow, so it alternates with regular cleaning
		awaited := c.awaitsOverwriting(journal.InstantOf(now))
		kept := func(seq uint64, m journal.Remain) bool { return needed(seq, m) || !all && awaited(seq, m.Line) }
		op, more = c.chooseRegular(kept, all, garbage, batch)
	}
	if op.Kind != journal.Clean {
		op = erased
	}
	c.erasures.overwrote = op.Overwrite
	return op, more || erased.Kind == journal.Clean
}

// chooseRegular returns the next removal that is not for an erased tenant. It prefers one purge of everything below the
// oldest message that has to stay. If that would remove nothing, it chooses among the finished messages that lie
// between unfinished ones. With garbage.NoPurges, it chooses only single deletes.
func (c *cleaner) chooseRegular(kept keepRule, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	if garbage.NoPurges {
		if singles := c.survey(kept, batch).singles; len(singles) > 0 {
			return journal.Op{Kind: journal.Clean, Seqs: singles}, len(singles) == batch
		}
		return op, false
	}
	floor, below := c.state.Finished.Floor(), 0
	for seq, m := range c.state.Remains.All() {
		if seq >= floor {
			break
		}
		if kept(seq, m) || below == maxSurveyed {
			floor = seq
			break
		}
		below++
	}
	if below < min(c.state.Remains.Len(), maxSurveyed) {
		op, more = c.chooseGarbage(kept, all, garbage, batch)
	}
	if below > 0 {
		op, more = journal.Op{Kind: journal.Clean, Seq: floor}, op.Kind == journal.Clean || below == maxSurveyed
		c.purges = nil
	}
	return op, more
}

// waitingBound returns a lower bound for the sequences of the jobs in class that were never handed out. The bound is at
// most one past the newest message that the journal names. A higher bound would be unsafe: if the server lost later
// messages and reused their sequences, no leader would notice.
func (c *cleaner) waitingBound(class *backlog.Class) uint64 {
	return min(c.backlog.Begin(class), c.state.Seen.Seq+1)
}

// unfinishedBound returns a lower bound for the sequences of all unfinished jobs in class, whether they have started or
// not.
func (c *cleaner) unfinishedBound(class *backlog.Class) uint64 {
	if seq := c.jobs.Oldest(class.Level); seq != 0 {
		return min(seq, c.waitingBound(class))
	}
	return c.waitingBound(class)
}
