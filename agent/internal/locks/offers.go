package locks

// offersAbove counts the offers that come before those of a level.
func (w *waiters) offersAbove(level int) (n int) {
	for i := range min(level, len(w.levels)) {
		n += w.levels[i].offers
	}
	if w.promoted != nil && w.promoted.group.Level >= level {
		n++
	}
	return n
}

// hasCapacity reports whether a job without an offer fits beside the holders and the offers that come before it.
func (k *lock) hasCapacity(level, limit int) bool {
	return k.holders+k.waiters.offersAbove(level+1) < limit
}

// hasWork reports whether any line of a level has an offer or is a candidate for one.
func (w *waiters) hasWork(level int) bool {
	return level < len(w.levels) && w.levels[level].offers+len(w.levels[level].candidates) > 0
}

// updateOffers makes the offers that a lock has room for, and forgets a lock that nobody uses. Every change of a lock ends with it.
func (t *Table) updateOffers(k *lock) {
	if k.waiters == nil {
		if k.holders == 0 {
			delete(t.locks, k.name)
		}
		return
	}
	t.promote(k)
	for level := range k.waiters.levels {
		t.offerWithin(k, level)
	}
}

// offerWithin makes offers to the candidates of one level, in the order of their turns.
func (t *Table) offerWithin(k *lock, level int) {
	var tooLow []*waitList // their own limit leaves no room
	waiting := &k.waiters.levels[level]
	for len(waiting.candidates) > 0 && k.hasCapacity(level, waiting.maxLimit) {
		l := waiting.candidates[0]
		t.detach(l)
		if !k.hasCapacity(level, t.limitOf(l)) {
			tooLow = append(tooLow, l)
			continue
		}
		t.makeOffer(l)
		t.skipIfClosed(l)
	}
	if len(waiting.candidates) == 0 { // attach finds the exact value again
		waiting.maxLimit = 0
	}
	for _, l := range tooLow {
		t.attach(l)
	}
}

// makeOffer offers its lock to a detached line.
func (t *Table) makeOffer(l *waitList) {
	l.offer = l.first()
	l.group.offers.Add(l.offer)
	l.lock.waiters.levels[l.group.Level].offers++
	if l.isContested() {
		t.addContested(l)
	}
	t.markChanged(l.group)
}

// withdrawOffer undoes makeOffer, and ends the line's reservation.
func (t *Table) withdrawOffer(l *waitList) {
	g, w := l.group, l.lock.waiters
	if g.reserved == l {
		t.endReservation(g)
	}
	if w.promoted == l {
		w.promoted = nil
	}
	if l.element != nil {
		t.removeContested(l)
	}
	g.offers.Remove(l.offer)
	w.levels[g.Level].offers--
	l.offer = 0
	t.markChanged(g)
}
