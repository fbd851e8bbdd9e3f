package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobindex"
)

// recountInterval is the minimum time between two recounts of the unfinished jobs in the index.
const recountInterval = time.Minute

// recount holds the progress of counting the unfinished jobs in the index again. A recount corrects the index's total
// after jobs have left the queue without the leader ending each of them.
//
// If another job leaves in that way after the recount has counted it, the total stays too high. Until the next recount,
// lookups then read jobs from the stream instead of trusting the index.
type recount struct {
	next       uint64
	unfinished int // the unfinished jobs below sequence next
}

// recordFinished lowers the count of unfinished jobs when the job at seq has ended. The job's row stays until the next
// garbage collection.
func (x *queuedIndex) recordFinished(seq uint64) {
	if !x.Has(seq) {
		return
	}
	x.unfinished--
	if c := x.recount; c != nil && seq < c.next {
		c.unfinished--
	}
}

// removalsAccountedFor reports whether an index row proves that its job still exists. That is so if the number of
// messages that were removed from the stream matches what the leader expects.
//
// A mismatch means that a removal is in progress, or that a job was deleted by hand. It starts a recount of the
// unfinished jobs, at most once per recountInterval.
func (x *Index) removalsAccountedFor() bool {
	rows := &x.queuedRows
	agrees := func() bool {
		stored := rows.unfinished + x.q.State().Remains.Len()
		return uint64(stored)+x.queued.Removed()+1 == x.queued.Next()
	}
	if !agrees() && rows.recount == nil && time.Since(rows.counted) > recountInterval {
		rows.recount = new(recount)
		x.continueRecount(rows.recount)
	}
	return agrees()
}

// continueRecount counts the next batch of rows, and schedules itself on the event loop until the recount is complete.
func (x *Index) continueRecount(c *recount) {
	rows := &x.queuedRows
	if rows.recount != c { // the index was emptied
		return
	}
	finished, looked := &x.q.State().Finished, 0
	for r := range rows.From(c.next) {
		if looked == jobindex.StepRows {
			x.term.Post(func() { x.continueRecount(c) })
			return
		}
		looked++
		c.next = r.Pos + 1
		if !finished.Has(r.Pos) {
			c.unfinished++
		}
	}
	rows.unfinished, rows.counted, rows.recount = c.unfinished, time.Now(), nil
}
