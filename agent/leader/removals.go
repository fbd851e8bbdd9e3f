package leader

import (
	"slices"

	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

// These bound how many delayed jobs are being deleted, and how many are being overwritten. An agent overwrites one at a time.
const maxDelayedDeletes, maxDelayedOverwrites = 64, 2

// removals is the line of delayed jobs that the journal has ended or let enter, and whose originals are yet to be deleted.
type removals struct {
	// Overwriting is slow, so it has its own lane and holds up no other tenant's jobs.
	deletes, overwrites removalLane

	pending map[string]int // by handle: decided, and not done
	waiters []*removalWaiter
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
	recorded bool // the tracker knows
}

// removalWaiter waits until some jobs are removed.
type removalWaiter struct {
	handles []string
	then    func() // nil once it was called
}

func (c *removalWaiter) call() {
	if then := c.then; then != nil {
		c.then = nil
		then()
	}
}

// addPending notes removals that wait for the journal.
func (r *removals) addPending(list []delayed.Removal) {
	if r.pending == nil {
		r.pending = map[string]int{}
	}
	for i := range list {
		r.pending[list[i].Handle]++
	}
}

// done ends a removal, and returns the callers that have nothing left to wait for.
func (r *removals) done(handle string) (ready []*removalWaiter) {
	if r.pending[handle]--; r.pending[handle] == 0 {
		delete(r.pending, handle)
	}
	r.waiters = slices.DeleteFunc(r.waiters, func(c *removalWaiter) bool {
		for len(c.handles) > 0 && r.pending[c.handles[0]] == 0 {
			c.handles = c.handles[1:]
		}
		if len(c.handles) == 0 {
			ready = append(ready, c)
		}
		return len(c.handles) == 0 || c.then == nil
	})
	return ready
}

// commitAndAwaitRemovals is commit for a request that may have ended delayed jobs. As a courtesy it also waits for their removal, so that lists and
// counts agree with the answer, but not for so long that the leader seems gone.
func (l *leader) commitAndAwaitRemovals(then func()) {
	c := &removalWaiter{then: then}
	for _, r := range l.collectEffects().Removals {
		c.handles = append(c.handles, r.Handle)
	}
	if len(c.handles) == 0 || then == nil || l.isHeldForBackup() {
		l.commit(then)
		return
	}
	l.removals.waiters = append(l.removals.waiters, c)
	l.commit(func() { l.w.After(l.m.o.Patience/4, l.unlessStopped(c.call)) })
}

// beginRemovals carries out removals that the journal has.
func (l *leader) beginRemovals(list []delayed.Removal) {
	for _, r := range list {
		lane := l.removals.laneOf(&r)
		lane.waiting = append(lane.waiting, removal{Removal: r, recorded: r.Removed || r.Why == "" || r.Why == journal.Superfluous})
	}
	l.removeDelayed()
}

// removeDelayed deletes originals. The history comes first: once the journal has the deletion, nobody tells it again.
func (l *leader) removeDelayed() {
	if len(l.removals.deletes.waiting) > 0 && !l.isHeldForBackup() {
		l.removeFrom(&l.removals.deletes, maxDelayedDeletes)
	}
	l.removeFrom(&l.removals.overwrites, maxDelayedOverwrites) // an erasure goes before a backup
}

func (l *leader) removeFrom(lane *removalLane, limit int) {
	for l.isReady() && len(lane.waiting) > 0 && lane.active < limit {
		r := lane.waiting[0]
		lane.waiting = lane.waiting[1:]
		lane.active++
		remove := l.unlessStopped(func() { l.w.RemoveDelayed(r.Removal, func(err error) { l.handleRemovalResult(r.Removal, err) }) })
		if r.recorded {
			remove()
		} else {
			l.trackerOrNoop().DelayedEnded(r.Removal, remove)
		}
	}
}

func (l *leader) handleRemovalResult(r delayed.Removal, err error) {
	if l.isStopped() {
		return
	}
	l.recordResult(removingDelayed, err)
	lane := l.removals.laneOf(&r)
	if err != nil {
		l.w.After(l.m.retryDelay(), l.unlessStopped(func() {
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
