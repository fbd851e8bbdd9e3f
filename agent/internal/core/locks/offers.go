package locks

// offersAbove returns the number of the lock's offers that take precedence over the given priority level: those to
// higher levels, and any that the starvation guard has promoted.
func (w *waiters) offersAbove(level int) (n int) {
	for i := range min(level, len(w.levels)) {
		n += w.levels[i].offers
	}
	if w.promoted != nil && w.promoted.group.Level >= level {
		n++
	}
	return n
}

// hasCapacity reports whether a job with the given priority level and lock limit could take the lock without having an
// offer. It counts the current holders, and the outstanding offers at the same or higher priority.
func (k *lock) hasCapacity(level, limit int) bool {
	return k.holders+k.waiters.offersAbove(level+1) < limit
}

// hasWork reports whether any wait list of a priority level has been offered the lock, or is a candidate for an offer.
func (w *waiters) hasWork(level int) bool {
	return level < len(w.levels) && w.levels[level].offers+len(w.levels[level].candidates) > 0
}

// updateOffers offers a lock's free capacity to its waiting jobs, or deletes the lock if it has no holders and no
// waiters. Every change to a lock ends with this call, so no wake-up is lost.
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

// offerWithin offers the lock to the candidate wait lists of one priority level, in turn, for as long as it has free
// capacity.
func (t *Table) offerWithin(k *lock, level int) {
	var tooLow []*waitList // lists whose first job's own limit is already reached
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
	if len(waiting.candidates) == 0 { // attach recomputes the exact value
		waiting.maxLimit = 0
	}
	for _, l := range tooLow {
		t.attach(l)
	}
}

// makeOffer offers the lock to the first job of a detached wait list.
func (t *Table) makeOffer(l *waitList) {
	l.offer = l.first()
	l.group.offers.Add(l.offer)
	l.lock.waiters.levels[l.group.Level].offers++
	if l.isContested() {
		t.addContested(l)
	}
	t.markChanged(l.group)
}

// withdrawOffer takes back the lock that was offered to a wait list, and ends the list's reservation if it has one.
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
