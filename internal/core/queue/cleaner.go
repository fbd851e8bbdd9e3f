package queue

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/ordered"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// maxPurgeDistance is how many sequences before the stream's end a filtered purge may begin and still be worth its
// cost. Searching that far takes the server 100 to 300 ms, during which the stream serves no reads or publishes.
const maxPurgeDistance = 300_000

// cleaner chooses the finished messages that can be removed from the stream. It reads the journal's state, the job
// table and the backlog, and changes none of them. The queue writes each choice into the journal.
//
// Removing an unfinished job would lose it, so the cleaner chooses a range only if the range provably has no unfinished
// job. For jobs that have started, the job table is the proof. For jobs that have never started, the messages that the
// backlog has read must agree with an independent count from the NATS server that leads the stream.
type cleaner struct {
	def      *config.Queue
	state    *journal.State
	jobs     *jobs.Table
	sources  *sources.Table
	accounts *accounts
	pooled   *tenantPools
	backlog  *backlog.Backlog // Queue.Forget replaces this field and keyed
	keyed    bool             // the queue tracks tenants separately

	ages       ageTracker
	nextSurvey int          // the number of finished messages that triggers the next survey
	peak       int          // the highest number of unfinished messages since the last purge of a level
	purges     []journal.Op // purges that were chosen but not yet returned
	deleted    ordered.Seqs // see Queue.NoteDeleted
	erasures   erasures
}

// keepRule reports whether a finished message has to stay in the stream for now.
type keepRule func(seq uint64, m journal.Remain) bool

// stored returns the number of messages in the stream according to the queue's own counts, including finished messages.
func (c *cleaner) stored() int {
	return c.state.Remains.Len() + len(c.state.Out) + len(c.state.Back) + c.backlog.Waiting()
}

// choose returns an operation that removes the next batch of finished messages, and reports whether another batch might
// follow at once. [Queue.Clean] describes the parameters. The backlog must have loaded complete message counts from the
// stream.
func (c *cleaner) choose(now time.Time, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	finished := c.state.Remains.Len()
	if finished == 0 {
		c.peak, c.purges, c.deleted = c.stored(), nil, ordered.Seqs{}
		return op, false
	}
	if !all { // otherwise space is short, and these messages free none
		if seqs := c.takeDeleted(batch); len(seqs) > 0 {
			return journal.Op{Kind: journal.Clean, Seqs: seqs}, true
		}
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

// takeDeleted returns at most n of the messages that were deleted without a record, and that the journal still lists.
func (c *cleaner) takeDeleted(n int) (seqs []uint64) {
	for range min(c.deleted.Len(), maxSurveyed) {
		if len(seqs) == n {
			break
		}
		seq := c.deleted.Next(0)
		if c.deleted.Remove(seq); c.state.Remains.Has(seq) {
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// chooseRegular returns the next operation of ordinary cleaning, as opposed to the removals for erased tenants. It
// prefers a single purge of all messages before the oldest one that has to stay. If that purge would remove nothing, it
// chooses among the finished messages that lie between unfinished ones. If garbage.NoPurges is set, it chooses only
// deletes of individual messages.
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

// waitingBound returns a sequence before which the class (a priority level's subject filter, such as "p0.>") has no job
// that still waits in the backlog.
//
// The result is at most one past the newest message that the journal has recorded. A higher result would be unsafe,
// because the server could lose later messages and reuse their sequences without any leader noticing.
func (c *cleaner) waitingBound(class *backlog.Class) uint64 {
	return min(c.backlog.Begin(class), c.state.Seen.Seq+1)
}

// unfinishedBound returns a sequence before which the class (a priority level's subject filter, such as "p0.>") has no
// unfinished job, whether started or not.
func (c *cleaner) unfinishedBound(class *backlog.Class) uint64 {
	if seq := c.jobs.Oldest(class.Level); seq != 0 {
		return min(seq, c.waitingBound(class))
	}
	return c.waitingBound(class)
}
