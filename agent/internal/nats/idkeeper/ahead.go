package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
)

// aheadCount counts the jobs of a group that wait before a sequence. It works in steps, because any number of the group's rows can be
// finished or backing off. While the index is being built, each walk covers the rows added since the last one.
type aheadCount struct {
	x     *Index
	group jobindex.Group
	seq   uint64

	epoch   int // of the index that was counted
	walk    jobindex.Walk
	covered uint64 // the walks so far cover the rows below it
	ahead   int
}

// CountAhead counts the jobs of a tenant and a level that wait before a sequence, up to [api.MaxJobsAhead]. A full count needs no complete
// index. It runs off the loop.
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

// countIndexed counts as far as the index reaches. It runs off the loop.
func (c *aheadCount) countIndexed() error {
	for done := false; !done; {
		if err := c.x.term.On(func() { done = c.step() || c.walk.Done() && c.covered >= c.x.queued.Next() }); err != nil {
			return err
		}
	}
	return nil
}

func (c *aheadCount) isComplete() bool {
	return c.ahead == api.MaxJobsAhead || c.walk.Done() && c.covered >= c.seq
}

// step counts more rows on the loop, and reports whether the result is known.
func (c *aheadCount) step() bool {
	if c.isComplete() {
		return true
	}
	now, queued := time.Now(), &c.x.queued
	queued.Use(now)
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
