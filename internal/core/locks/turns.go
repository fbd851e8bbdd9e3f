package locks

import (
	"container/list"

	"github.com/fairlead/fairlead/internal/core/ordered"
)

const (
	// firstReservationTicks is how many calls of [Table.Tick] a wait list's first reservation lasts. The first of those
	// ticks may come immediately.
	firstReservationTicks = 2
	// maxDoublings limits how often the length of a reservation doubles. The longest reservation lasts about a day and
	// a half.
	maxDoublings = 16
)

// round detects tenants that are slow to use a lock that is being kept free for them, while other tenants want it.
// There is one round for each priority level. It measures a tenant's delay as the number of jobs that the level has
// started in the meantime.
type round struct {
	starts  uint64    // the level's job starts, counted only while awaited is not empty
	awaited list.List // the groups with contested offers, least recently started first
}

// addContested records that a lock is being kept free for the given wait list, while other lists might want it too. It
// starts to measure how long the list's tenant takes to start a job.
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

// restart gives a group of jobs more time to use the locks that are being kept free for it. The group gets another full
// round of the scheduler, counted from now.
func (r *round) restart(g *Group) {
	g.awaitedSince = r.starts
	r.awaited.MoveToBack(g.awaited)
}

// RecordStart tells the table that a job of a priority level has started, whether or not the job has a lock. Call it
// after [Table.Hold]. g is the job's group, which is usually its tenant's jobs at that level. It is nil if no job of
// the group has needed a lock.
//
// The last argument is the number of job starts in one round of the scheduler, in which every group should get a turn.
// If a group starts no job for a whole round, it has used more than its fair share or has a small weight. The locks
// that were being kept free for it then pass to the next wait lists.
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

// skipIfClosed stops keeping a lock free for a wait list whose tenant cannot start jobs now, so that other tenants can
// use the lock. The skipped list keeps its place in the order of turns. The list keeps its offer of the lock if no
// other list wants the lock, or if the offer is reserved until a timeout.
func (t *Table) skipIfClosed(l *waitList) {
	if l.group.state == Open || !l.isContested() || t.tryKeepOffer(l) {
		return
	}
	t.withdrawOffer(l)
	l.element = l.group.skipped.PushBack(l)
	l.missTurn()
}

// sendToBack stops keeping the lock free for a wait list, and moves the list behind the other wait lists of its
// priority level.
func (t *Table) sendToBack(l *waitList) {
	t.withdrawOffer(l)
	l.turn = t.nextSerial()
	l.missTurn()
	t.attach(l)
	t.updateOffers(l.lock)
}

// missTurn records that the wait list was offered its lock and could not use it. As soon as the list's tenant starts
// any other job, the list becomes entitled to have the lock reserved for it. If an earlier turn has already set the
// point at which the list becomes entitled, that point stays.
func (l *waitList) missTurn() {
	if l.owedFrom == 0 {
		l.owedFrom = l.group.starts + 1
	}
}

// takeTurn moves a wait list behind the other lists, after its first job has taken the lock. As soon as the list's
// tenant starts one more job, the list becomes entitled to have the lock reserved for it again. That point is two
// starts ahead of the tenant's counter, because the counter does not include the current start yet.
func (t *Table) takeTurn(l *waitList) {
	l.turn, l.owedFrom, l.expired = t.nextSerial(), l.group.starts+2, 0
	l.lock.waiters.countTurn(l)
}

// tryKeepOffer reports whether a lock stays free for a wait list although the list's group (usually one tenant's jobs
// at one priority level) cannot use it now. The lock stays free only if it is reserved for the list, and tryKeepOffer
// reserves it if the list is owed a turn. A group gets only one reservation, because it might be able to start only one
// job.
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

// reserve makes the offer of a lock to a wait list firm, so that the lock stays free for the list until a timeout. It
// does nothing if the list's [Group] already has such a reservation.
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
