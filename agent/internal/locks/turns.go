package locks

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

const (
	// firstReservationTicks is how many ticks a line's first reservation lasts. The first of them can come at once.
	firstReservationTicks = 2
	// maxDoublings bounds the growth of a reservation, at about a day and a half.
	maxDoublings = 16
)

// round tracks how long the groups of one level leave contested locks unused.
type round struct {
	starts  uint64    // of the level's jobs, while any group is awaited
	awaited list.List // the groups with contested offers; the one that has gone longest without a start is first
}

// addContested records that a line has an offer which other lines may want.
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

// restart lets an awaited group wait for another round.
func (r *round) restart(g *Group) {
	g.awaitedSince = r.starts
	r.awaited.MoveToBack(g.awaited)
}

// Started counts the start of any job, after its [Table.Hold]. g is nil if no job of its group has needed a lock. turns is how many
// starts of the level are a round, in which each group should have had a turn. A group that has had none is in debt, or has a small
// weight. Its offers then go to the next lines.
func (t *Table) Started(g *Group, level, turns int) {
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
	for range min(slowest.contested.Len(), maxReadmittedOffers) { // a bounded step; the others follow in later rounds
		if e := slowest.contested.Front(); e != nil && t.tryKeepOffer(e.Value.(*waitList)) {
			slowest.contested.MoveToBack(e)
		} else if e != nil {
			t.sendToBack(e.Value.(*waitList))
		}
	}
}

// skipIfClosed takes an offer from a closed group, unless nobody else wants the lock or it is reserved. The line keeps its turn.
func (t *Table) skipIfClosed(l *waitList) {
	if l.group.state == Open || !l.isContested() || t.tryKeepOffer(l) {
		return
	}
	t.withdrawOffer(l)
	l.element = l.group.skipped.PushBack(l)
	l.missTurn()
}

// sendToBack takes an offer back, and puts its line behind the others of its level.
func (t *Table) sendToBack(l *waitList) {
	t.withdrawOffer(l)
	l.turn = t.nextSerial()
	l.missTurn()
	t.attach(l)
	t.updateOffers(l.lock)
}

// missTurn makes the line owed from its group's next start, unless an earlier turn has done that.
func (l *waitList) missTurn() {
	if l.owedFrom == 0 {
		l.owedFrom = l.group.starts + 1
	}
}

// takeTurn puts a line behind the others after its first job has taken the lock. That start is yet to be counted, and is not one of
// another job.
func (t *Table) takeTurn(l *waitList) {
	l.turn, l.owedFrom, l.expired = t.nextSerial(), l.group.starts+2, 0
	l.lock.waiters.countTurn(l)
}

// tryKeepOffer reports whether a line keeps its offer although its group cannot use it now. It reserves the lock for a line that is owed
// a turn. A group has only one reservation, because it may be able to start only one job.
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

// reserve turns a line's offer into a reservation, unless its group has one.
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

// Tick ends the reservations whose time is up. Call it once a second.
func (t *Table) Tick() {
	t.ticks++
	for {
		next, ok := t.reservations.From(ordered.Entry{})
		if !ok || next.Tag > t.ticks {
			return
		}
		l := t.blocked.get(next.Seq).waitList
		l.owedFrom, l.expired = 0, min(l.expired+1, maxDoublings) // its group has to start another job before the lock waits again
		l.lock.waiters.countTurn(l)
		t.sendToBack(l)
	}
}
