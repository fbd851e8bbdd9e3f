package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
)

// recountInterval is the least time between two counts of the index's unfinished rows.
const recountInterval = time.Minute

// recount is a count under way. It corrects the index's total for jobs that left the queue without a decision of their own.
// If more leave that way behind its cursor, the total stays too high, and jobs are read from the stream until the next count.
type recount struct {
	next       uint64
	unfinished int // rows below next
}

// recordFinished notes the end of a job. Its row stays until the next sweep.
func (x *queuedIndex) recordFinished(seq uint64) {
	if !x.Has(seq) {
		return
	}
	x.unfinished--
	if c := x.recount; c != nil && seq < c.next {
		c.unfinished--
	}
}

// removalsAccountedFor reports whether the stream has lost just as many messages as the leader knows of. If not, a removal is under way or
// somebody has deleted a job by hand, and a row does not prove that its job exists.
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

// continueRecount takes one step of a count, and posts the next.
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
