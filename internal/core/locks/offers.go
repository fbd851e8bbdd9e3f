package locks

// offersAbove returns how many waiting jobs have been offered the lock and take precedence over the given priority
// level. It counts the offers to higher levels, and any offer that was given precedence to keep a lower level from
// starving.
func (w *waiters) offersAbove(level int) (n int) {
	for i := range min(level, len(w.levels)) {
		n += w.levels[i].offers
	}
	if w.promoted != nil && w.promoted.group.Level >= level {
		n++
	}
	return n
}

// hasCapacity reports whether the lock has room for one more job with the given priority level and limit on holders. It
// counts the current holders. It also counts the waiting jobs of the same or higher priority for which the lock is
// being kept free.
func (k *lock) hasCapacity(level, limit int) bool {
	return k.holders+k.waiters.offersAbove(level+1) < limit
}

// hasWork reports whether any job of a priority level is competing for the lock. That includes the jobs that have been
// offered the lock, and those that are in line for an offer.
func (w *waiters) hasWork(level int) bool {
	return level < len(w.levels) && w.levels[level].offers+len(w.levels[level].candidates) > 0
}

// updateOffers offers a lock's free capacity to its waiting jobs. It deletes the lock if no job holds it or waits for
// it. Every change to a lock ends with this call, so a waiting job never misses that the lock has become free.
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

// offerWithin offers the lock to the waiting jobs of one priority level, for as long as the lock has free capacity. The
// level's wait lists, one for each tenant, get their offers in turn.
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

// makeOffer keeps the lock free for the first job of a wait list. The list must be detached, which means that it has no
// offer, is not in line for one, and is not marked as skipped.
func (t *Table) makeOffer(l *waitList) {
	l.offer = l.first()
	l.group.offers.Add(l.offer)
	l.lock.waiters.levels[l.group.Level].offers++
	if l.isContested() {
		t.addContested(l)
	}
	t.markChanged(l.group)
}

// withdrawOffer stops keeping the lock free for the first job of a wait list. If the offer had been made firm for a
// limited time (a reservation), the reservation ends too.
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
