package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// maxPurgeDistance is how far back from its end a stream is worth being searched for the finished messages of a level. That takes the server 100
// to 300 ms, and nobody can read or publish meanwhile.
const maxPurgeDistance = 300_000

// cleaner chooses the finished messages that may be removed from the stream. It only reads the state, the job table and the backlog; the
// queue writes each choice into the journal.
//
// A range is chosen only if it has no unfinished job. For the jobs that have started, the job table says so. For those that wait, the
// backlog's reads and its independent ledger must agree.
type cleaner struct {
	def      *config.Queue
	state    *journal.State
	jobs     *jobs.Table
	sources  *sources.Table
	accounts *accounts
	backlog  *backlog.Backlog // the queue replaces it, together with keyed
	keyed    bool             // tenants are told apart

	ages       ageTracker
	nextSurvey int          // how many finished messages justify the next survey
	peak       int          // the most messages that were unfinished at a time since the last purge of a level
	purges     []journal.Op // chosen, and not yet returned
	erasures   erasures
}

// keepRule reports whether a finished message has to stay for now.
type keepRule func(seq uint64, m journal.Remain) bool

// stored returns how many messages the stream has, finished ones included, as far as is known.
func (c *cleaner) stored() int {
	return c.state.Remains.Len() + len(c.state.Out) + len(c.state.Back) + c.backlog.Waiting()
}

// choose returns the next removal; see [Queue.Clean]. The backlog must have a listing.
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
	if erased.Kind != journal.Clean || c.erasures.overwrote { // overwriting is slow, so it takes turns with the rest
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

// chooseRegular chooses everything below the oldest message that has to stay, or else litter.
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

// waitingBound returns a lower bound for the messages of a class that were never handed out. It is never past the newest message that the
// journal names: if the server lost later ones and reused their sequences, nobody would notice.
func (c *cleaner) waitingBound(class *backlog.Class) uint64 {
	return min(c.backlog.Begin(class), c.state.Seen.Seq+1)
}

// unfinishedBound is begin, or the oldest job of the class's level if that is older.
func (c *cleaner) unfinishedBound(class *backlog.Class) uint64 {
	if seq := c.jobs.Oldest(class.Level); seq != 0 {
		return min(seq, c.waitingBound(class))
	}
	return c.waitingBound(class)
}
