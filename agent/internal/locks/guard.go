package locks

// The scheduler's starvation guard counts only jobs that can start, so it does not see those that wait for a lock. Each lock therefore
// applies the same rule to its own lines.

// promote offers a lock to a lower level ahead of the higher ones, if the guard says that it is that level's turn. The offer is a
// reservation, because no worker may ask for the level's job. A level that headroom holds back keeps its turn for later.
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

// countHolder counts a job that has held the lock while a lower level waited. That is done when the job ends, because the lower level's
// jobs may be found only while it runs.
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

// countTurn resets the counts of the higher levels after a line has used its offer, or has let a reservation expire.
func (w *waiters) countTurn(l *waitList) {
	if w.guard != nil {
		w.guard.Serve(l.group.Level, func(int) bool { return false })
	}
}
