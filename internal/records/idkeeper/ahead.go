package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobindex"
)

// aheadCount holds the state for counting how many jobs of one tenant and priority level are waiting ahead of a given
// job. The count runs in bounded steps, because it might have to skip any number of jobs that are finished or in
// backoff. If the index is still being built, the count makes several passes, and each pass covers the rows that were
// added since the previous one.
type aheadCount struct {
	x     *Index
	group jobindex.Group
	seq   uint64

	epoch   int // the index's epoch when the count began
	walk    jobindex.Walk
	covered uint64 // the walks so far cover the rows below this sequence
	ahead   int
}

// CountAhead returns how many jobs of a tenant and priority level are waiting ahead of the given sequence. It counts at
// most [api.MaxJobsAhead] jobs, and returns as soon as it has found that many, even if the index is still being built.
// It runs outside the event loop.
func (x *Index) CountAhead(key string, level int, seq uint64, deadline time.Time) (int, error) {
	c := &aheadCount{x: x, group: jobindex.GroupOf(key, level), seq: seq}
	if err := c.countIndexed(); err != nil {
		return 0, err
	}
	if c.isComplete() {
		return c.ahead, nil
	}
	if _, err := x.queued.Sync(deadline, c.step); err != nil {
		return 0, err
	}
	if err := c.countIndexed(); err != nil {
		return 0, err
	}
	return c.ahead, nil
}

// countIndexed counts the rows that are already indexed, without reading the stream. It runs outside the event loop.
func (c *aheadCount) countIndexed() error {
	for done := false; !done; {
		if err := c.x.term.Call(func() { done = c.step() || c.walk.Done() && c.covered >= c.x.queued.Next() }); err != nil {
			return err
		}
	}
	return nil
}

func (c *aheadCount) isComplete() bool {
	return c.ahead == api.MaxJobsAhead || c.walk.Done() && c.covered >= c.seq
}

// step counts the next batch of rows on the event loop, and reports whether the count is complete.
func (c *aheadCount) step() bool {
	if c.isComplete() {
		return true
	}
	now, queued := time.Now(), &c.x.queued
	queued.Touch(now)
	if c.epoch != queued.Epoch() {
		*c = aheadCount{x: c.x, group: c.group, seq: c.seq, epoch: queued.Epoch()}
	}
	if c.walk.Done() {
		c.walk = jobindex.Walk{From: c.covered, Below: min(queued.Next(), c.seq)}
		c.covered = c.walk.Below
	}
	for r := range c.x.queuedRows.StepByGroup(c.group, &c.walk) {
		if c.x.q.Ready(now, r.Pos) {
			c.ahead++
		}
		if c.ahead == api.MaxJobsAhead {
			break
		}
	}
	return c.isComplete()
}
