package leader

import (
	"slices"

	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

// These bound how many delayed jobs are being deleted, and how many are being overwritten. An agent overwrites one at a time.
const deletesAtOnce, overwritesAtOnce = 64, 2

// removals is the line of delayed jobs that the journal has ended or let enter, and whose originals are yet to be deleted.
type removals struct {
	// Overwriting is slow, so it has its own lane and holds up no other tenant's jobs.
	deletes, overwrites removalLane

	open    map[string]int // by handle: decided, and not done
	callers []*removalCaller
}

type removalLane struct {
	waiting []removal
	active  int
}

func (r *removals) laneOf(one *delayed.Removal) *removalLane {
	if one.Overwrite {
		return &r.overwrites
	}
	return &r.deletes
}

type removal struct {
	delayed.Removal
	told bool // the tracker knows
}

// removalCaller waits until some jobs are removed.
type removalCaller struct {
	handles []string
	then    func() // nil once it was called
}

func (c *removalCaller) call() {
	if then := c.then; then != nil {
		c.then = nil
		then()
	}
}

// plan notes removals that wait for the journal.
func (r *removals) plan(list []delayed.Removal) {
	if r.open == nil {
		r.open = map[string]int{}
	}
	for i := range list {
		r.open[list[i].Handle]++
	}
}

// done ends a removal, and returns the callers that have nothing left to wait for.
func (r *removals) done(handle string) (ready []*removalCaller) {
	if r.open[handle]--; r.open[handle] == 0 {
		delete(r.open, handle)
	}
	r.callers = slices.DeleteFunc(r.callers, func(c *removalCaller) bool {
		for len(c.handles) > 0 && r.open[c.handles[0]] == 0 {
			c.handles = c.handles[1:]
		}
		if len(c.handles) == 0 {
			ready = append(ready, c)
		}
		return len(c.handles) == 0 || c.then == nil
	})
	return ready
}

// carryOut is commit for a request that may have ended delayed jobs. As a courtesy it also waits for their removal, so that lists and
// counts agree with the answer, but not for so long that the leader seems gone.
func (l *leader) carryOut(then func()) {
	c := &removalCaller{then: then}
	for _, r := range l.collect().Removals {
		c.handles = append(c.handles, r.Handle)
	}
	if len(c.handles) == 0 || then == nil || l.heldForBackup() {
		l.commit(then)
		return
	}
	l.removals.callers = append(l.removals.callers, c)
	l.commit(func() { l.w.After(l.m.o.Patience/4, l.unless(c.call)) })
}

// beginRemovals carries out removals that the journal has.
func (l *leader) beginRemovals(list []delayed.Removal) {
	for _, r := range list {
		lane := l.removals.laneOf(&r)
		lane.waiting = append(lane.waiting, removal{Removal: r, told: r.Removed || r.Why == "" || r.Why == journal.Superfluous})
	}
	l.removeDelayed()
}

// removeDelayed deletes originals. The history comes first: once the journal has the deletion, nobody tells it again.
func (l *leader) removeDelayed() {
	if len(l.removals.deletes.waiting) > 0 && !l.heldForBackup() {
		l.removeFrom(&l.removals.deletes, deletesAtOnce)
	}
	l.removeFrom(&l.removals.overwrites, overwritesAtOnce) // an erasure goes before a backup
}

func (l *leader) removeFrom(lane *removalLane, atOnce int) {
	for l.ready() && len(lane.waiting) > 0 && lane.active < atOnce {
		r := lane.waiting[0]
		lane.waiting = lane.waiting[1:]
		lane.active++
		remove := l.unless(func() { l.w.RemoveDelayed(r.Removal, func(err error) { l.delayedRemoved(r.Removal, err) }) })
		if r.told {
			remove()
		} else {
			l.tracked().DelayedEnded(r.Removal, remove)
		}
	}
}

func (l *leader) delayedRemoved(r delayed.Removal, err error) {
	if l.stopped() {
		return
	}
	l.observe(removingDelayed, err)
	lane := l.removals.laneOf(&r)
	if err != nil {
		l.w.After(l.m.pause(), l.unless(func() {
			lane.active--
			lane.waiting = append(lane.waiting, removal{r, true})
			l.removeDelayed()
		}))
		return
	}
	lane.active--
	l.q.Delayed(l.w.Now()).Removed(r.Handle)
	ready := l.removals.done(r.Handle)
	l.commit(func() { // a successor would record the end again
		for _, c := range ready {
			c.call()
		}
	})
	l.removeDelayed()
}
