package leader

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// maxDelayedDeletes and maxDelayedOverwrites limit the concurrent deletes and overwrites of delayed jobs. The second
// limit is low because an agent overwrites only one message at a time.
const maxDelayedDeletes, maxDelayedOverwrites = 64, 2

// removals holds the delayed jobs that are waiting to be deleted from the stream of delayed jobs. A job is queued here
// once the journal has recorded that it has ended or has entered the queue.
type removals struct {
	// Overwrites are slow, so they use a separate lane and do not delay other tenants' jobs.
	deletes, overwrites removalLane

	pending map[string]int // counts the removals that are decided but not done, by handle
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
	recorded bool // the history needs no further entry for this job
}

// removalWaiter is a callback that waits until the delayed jobs with the given handles are removed.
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

// addPending registers delayed jobs that the queue has just decided to delete, before the journal has confirmed that
// decision.
func (r *removals) addPending(list []delayed.Removal) {
	if r.pending == nil {
		r.pending = map[string]int{}
	}
	for i := range list {
		r.pending[list[i].Handle]++
	}
}

// done records that one deletion of the delayed job with the given handle is complete. It returns the waiting callbacks
// whose jobs have now all been deleted.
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

// commitAndAwaitRemovals writes the pending decisions to the journal like leader.commit, and then calls the callback.
// If the decisions have ended delayed jobs, it also waits until those jobs are deleted, so that a requester no longer
// finds them in lists and counts.
//
// That extra wait is best effort. It ends after a quarter of Options.Patience, so that the requester does not conclude
// that the leader is gone.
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

// beginRemovals queues the given delayed jobs for deletion, and starts deleting them. Call it only from a callback of
// leader.whenReleased, which runs once it is safe to act on the decisions to delete them.
func (l *leader) beginRemovals(list []delayed.Removal) {
	for _, r := range list {
		lane := l.removals.laneOf(&r)
		lane.waiting = append(lane.waiting, removal{Removal: r, recorded: r.Removed || r.Why == "" || r.Why == journal.Superfluous})
	}
	l.removeDelayed()
}

// removeDelayed starts deleting the delayed jobs that are queued for deletion, up to the concurrency limits. A job's
// end is written to the job history before the job is deleted. That order matters because once the journal has recorded
// the deletion, no leader tries to write the history entry again.
func (l *leader) removeDelayed() {
	if len(l.removals.deletes.waiting) > 0 && !l.isHeldForBackup() {
		l.removeFrom(&l.removals.deletes, maxDelayedDeletes)
	}
	l.removeFrom(&l.removals.overwrites, maxDelayedOverwrites) // an erasure takes precedence over a backup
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

// handleRemovalResult records in the journal that a delayed job was deleted, and then runs the callbacks that waited
// for it. If the deletion failed, it schedules a retry.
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
	l.commit(func() { // without this record, a successor would report the end again
		for _, c := range ready {
			c.call()
		}
	})
	l.removeDelayed()
}
