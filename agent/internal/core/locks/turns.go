package locks

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/internal/core/container/ordered"
)

const (
	// firstReservationTicks is how many calls of [Table.Tick] a wait list's first reservation lasts. The first of those
	// ticks may come immediately.
	firstReservationTicks = 2
	// maxDoublings limits how often the length of a reservation doubles. The longest reservation lasts about a day and
	// a half.
	maxDoublings = 16
)

// round measures how long the groups of one priority level leave a lock unused that was offered to them and that other
// groups want. It measures time by counting the level's job starts.
type round struct {
	starts  uint64    // the level's job starts, counted only while awaited is not empty
	awaited list.List // the groups with contested offers, least recently started first
}

// addContested records that l has been offered a lock that other wait lists may want. It starts to measure how long l's
// group takes to start a job.
func (t *Table) addContested(l *waitList) {
	g := l.group
	l.element = g.contested.PushBack(l)
	if r := &t.rounds[g.Level]; g.awaited == nil {
		g.awaited, g.awaitedSince = r.awaited.PushBack(g), r.starts
	}
}

func (t *Table) removeContested(l *waitList) {
	g := l.group
	g.contested.Remove(l.element)
	l.element = nil
	if g.contested.Len() == 0 {
		t.rounds[g.Level].awaited.Remove(g.awaited)
		g.awaited = nil
	}
}

// restart resets the wait for g, which gives the group another full scheduling round to use its lock offers.
func (r *round) restart(g *Group) {
	g.awaitedSince = r.starts
	r.awaited.MoveToBack(g.awaited)
}

// RecordStart records that any job of a priority level has started. Call it after [Table.Hold]. g is the job's group, or
// nil if no job of that group has needed a lock.
//
// turns is the number of starts in one scheduling round, in which every group should get a turn. A group that gets none
// is in debt or has a small weight, so its lock offers pass to the next wait lists.
func (t *Table) RecordStart(g *Group, level, turns int) {
	r := &t.rounds[level]
	if g != nil {
		g.starts++
	}
	if r.awaited.Len() == 0 {
		return
	}
	r.starts++
	if g != nil && g.awaited != nil {
		r.restart(g)
	}
	slowest := r.awaited.Front().Value.(*Group)
	if r.starts-slowest.awaitedSince <= uint64(turns) {
		return
	}
	r.restart(slowest)
	for range min(slowest.contested.Len(), maxReadmittedOffers) { // limit the work; the other offers follow in later rounds
		if e := slowest.contested.Front(); e != nil && t.tryKeepOffer(e.Value.(*waitList)) {
			slowest.contested.MoveToBack(e)
		} else if e != nil {
			t.sendToBack(e.Value.(*waitList))
		}
	}
}

// skipIfClosed withdraws the lock that was offered to l if l's group cannot start jobs. The offer stays if no other
// list wants the lock, or if it is reserved. A skipped list keeps its place in the order of turns.
func (t *Table) skipIfClosed(l *waitList) {
	if l.group.state == Open || !l.isContested() || t.tryKeepOffer(l) {
		return
	}
	t.withdrawOffer(l)
	l.element = l.group.skipped.PushBack(l)
	l.missTurn()
}

// sendToBack withdraws the lock that was offered to l, and moves l behind the other wait lists of its level.
func (t *Table) sendToBack(l *waitList) {
	t.withdrawOffer(l)
	l.turn = t.nextSerial()
	l.missTurn()
	t.attach(l)
	t.updateOffers(l.lock)
}

// missTurn records that the wait list could not use an offer. The list becomes entitled to a reservation once its group
// starts another job, unless an earlier turn has already set that point.
func (l *waitList) missTurn() {
	if l.owedFrom == 0 {
		l.owedFrom = l.group.starts + 1
	}
}

// takeTurn moves a wait list behind the others after its first job has taken the lock. The list becomes entitled to a
// reservation once its group starts another job. The offset is 2 because the current start has not been counted yet.
func (t *Table) takeTurn(l *waitList) {
	l.turn, l.owedFrom, l.expired = t.nextSerial(), l.group.starts+2, 0
	l.lock.waiters.countTurn(l)
}

// tryKeepOffer reports whether l may keep its lock offer although its group cannot use it now. That requires a
// reservation, which this function makes if the list is owed a turn. A group gets only one reservation, because it may
// be able to start only one job.
func (t *Table) tryKeepOffer(l *waitList) bool {
	g := l.group
	if g.state == Paused {
		return false
	}
	if l.owedFrom != 0 && g.starts >= l.owedFrom {
		t.reserve(l)
	}
	return g.reserved == l
}

// reserve turns l's lock offer into a reservation, which stays in place until it times out. It does nothing if l's
// group already has a reservation.
func (t *Table) reserve(l *waitList) {
	if g := l.group; g.reserved == nil {
		g.reserved, g.reservedUntil = l, t.ticks+firstReservationTicks<<l.expired
		t.reservations.Add(ordered.Entry{Tag: g.reservedUntil, Seq: l.offer})
	}
}

func (t *Table) endReservation(g *Group) {
	t.reservations.Remove(ordered.Entry{Tag: g.reservedUntil, Seq: g.reserved.offer})
	g.reserved = nil
}

// Tick ends the lock reservations that have timed out. Call it once a second.
func (t *Table) Tick() {
	t.ticks++
	for {
		next, ok := t.reservations.From(ordered.Entry{})
		if !ok || next.Tag > t.ticks {
			return
		}
		l := t.blocked.get(next.Seq).waitList
		// The group must start another job before the lock waits for it again.
		l.owedFrom, l.expired = 0, min(l.expired+1, maxDoublings)
		l.lock.waiters.countTurn(l)
		t.sendToBack(l)
	}
}
