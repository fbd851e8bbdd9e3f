package locks

// The scheduler's starvation guard counts only jobs that can start, so it does not see jobs that wait for a lock. Each
// lock therefore applies the same rule to its own wait lists.

// promote offers a lock to a lower priority level ahead of the higher levels, if the starvation guard says that it is
// that level's turn. The offer has a timeout, because it is possible that no worker asks for that level's job. A level
// that is held back to keep slots free for higher levels keeps its turn for later.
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

// countHolder tells the starvation guard that a job of the given level has held the lock, if a lower level was waiting.
// It is called when the job ends, because the lower level's jobs may be discovered only while the job runs.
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

// countTurn tells the starvation guard that the level of l has had its turn, which resets the counts of the higher
// levels. It is called when l takes the lock or lets its reservation expire.
func (w *waiters) countTurn(l *waitList) {
	if w.guard != nil {
		w.guard.Serve(l.group.Level, func(int) bool { return false })
	}
}
