package locks

// The scheduler's starvation guard counts only jobs that can start, so it does not see jobs that wait for a lock. Each
// lock therefore applies the same rule to its own wait lists.

// promote keeps higher priority levels from starving a lower level of a lock. When the higher levels have held the lock
// often enough, according to the queue's starvation guard setting, promote offers the lock to the lower level first.
//
// The offer has a timeout, because it is possible that no worker asks for that level's job. If the lower level is being
// held back to keep slots free for higher levels, it gets no offer now, and keeps its turn for later.
func (t *Table) promote(k *lock) {
	w := k.waiters
	if w.guard == nil || w.promoted != nil {
		return
	}
	for {
		level, ok := w.guard.Next(w.hasWork)
		if !ok || !w.hasWorkAbove(level) || w.levels[level].offers > 0 || t.heldBack(level) {
			return
		}
		l := w.levels[level].candidates[0]
		if !k.hasCapacity(level, t.limitOf(l)) || l.group.reserved != nil {
			return
		}
		t.detach(l)
		t.makeOffer(l)
		t.skipIfClosed(l)
		if l.offer != 0 {
			w.promoted = l
			t.reserve(l)
			return
		}
	}
}

func (w *waiters) hasWorkAbove(level int) bool {
	for higher := range level {
		if w.hasWork(higher) {
			return true
		}
	}
	return false
}

// countHolder counts that a job of the given priority level has held the lock while a lower level was waiting for it.
// The starvation guard uses this count to decide when the lower level gets a turn.
//
// It is called when the job ends rather than when it starts, because the lower level's waiting jobs might be discovered
// only while the job runs.
func (w *waiters) countHolder(level int) {
	if w == nil || w.guard == nil {
		return
	}
	for lower := level + 1; lower < len(w.levels); lower++ {
		if w.hasWork(lower) {
			w.guard.Serve(level, w.hasWork)
			return
		}
	}
}

// countTurn records that the priority level of a wait list has had its turn at the lock. This resets the counts by
// which the starvation guard tracks how often higher levels went first. It is called when the list's first job takes
// the lock, or fails to take it before the lock's reservation expires.
func (w *waiters) countTurn(l *waitList) {
	if w.guard != nil {
		w.guard.Serve(l.group.Level, func(int) bool { return false })
	}
}
