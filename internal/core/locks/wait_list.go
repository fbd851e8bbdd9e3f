package locks

import (
	"container/list"
	"strings"

	"github.com/fairlead/fairlead/internal/base/heap"
	"github.com/fairlead/fairlead/internal/core/ordered"
	"github.com/fairlead/fairlead/priority"
)

type waitListKey struct {
	lock  *lock
	group *Group
	key   string
}

// waitList holds the jobs of one tenant and priority level that wait for the same lock. A list is in one of three
// states:
//
//   - It has an offer: the lock is being kept free for its first job.
//   - It is a candidate, which means that it is in line for an offer.
//   - It was skipped, because its tenant could not start jobs.
//
// During an update, a list is in none of these states, and is called detached. So is a list whose first job is stopped.
type waitList struct {
	waitListKey
	jobs      ordered.Seqs
	turn      int64         // within a level, the list with the lowest turn gets the next offer
	offer     uint64        // the sequence of its first job while that job has an offer; otherwise 0
	heapIndex int           // its index among the lock's candidates; -1 if it is not a candidate
	element   *list.Element // its element in Group.contested if it has an offer, otherwise in Group.skipped; or nil

	owedFrom uint64 // the value of Group.starts from which the list is owed a turn; 0 until it has had or missed one
	expired  uint8  // how many reservations have expired unused since its last turn
}

func (l *waitList) first() uint64 { return l.jobs.Next(0) }

// isContested reports whether this list has had competition for its lock. It is false as long as this is the only wait
// list that the lock has had.
func (l *waitList) isContested() bool { return l.lock.waiters.only != l }

// waiters holds the wait lists of one lock.
type waiters struct {
	waitLists int
	blocked   int
	only      *waitList // the lock's first wait list; nil once there has been a second one
	levels    []levelWaiters
	guard     *priority.Levels // nil without a starvation guard
	promoted  *waitList        // the list to which the starvation guard has offered the lock ahead of all levels
}

// levelWaiters holds the wait lists of one lock at one priority level.
type levelWaiters struct {
	offers     int
	candidates candidates
	maxLimit   int // an upper bound on the lock limit of each candidate's first job
}

// limitOf returns the lock limit of the first job in a wait list.
func (t *Table) limitOf(l *waitList) int { return int(t.blocked.get(l.first()).limit) }

// waitListOf returns the wait list for the job's tenant and level at the lock k, and creates it if necessary. A new
// list is empty, and is not yet a candidate for the lock.
func (t *Table) waitListOf(k *lock, j Job) *waitList {
	if l := t.waitLists[waitListKey{k, j.Group, j.Key}]; l != nil {
		return l
	}
	l := &waitList{waitListKey: waitListKey{k, j.Group, strings.Clone(j.Key)}, turn: t.nextSerial(), heapIndex: -1}
	t.waitLists[l.waitListKey] = l
	if k.waiters == nil {
		k.waiters = &waiters{only: l}
		if t.guard > 0 {
			k.waiters.guard = priority.NewLevels(len(t.rounds), t.guard)
		}
	}
	w := k.waiters
	w.waitLists++
	for len(w.levels) <= j.Group.Level {
		w.levels = append(w.levels, levelWaiters{})
	}
	if first := w.only; first != nil && first != l {
		w.only = nil
		if first.offer != 0 {
			t.addContested(first)
			t.skipIfClosed(first)
		}
	}
	return l
}

// dropWaitList deletes a wait list. The list must be empty, and [Table.detach] must have been called for it.
func (t *Table) dropWaitList(l *waitList) {
	delete(t.waitLists, l.waitListKey)
	l.lock.waiters.waitLists--
	if l.lock.waiters.waitLists == 0 {
		l.lock.waiters = nil
	}
}

// attach puts a wait list in line for its lock. The list must be new, or have been taken out of line by [Table.detach].
func (t *Table) attach(l *waitList) {
	if t.limitOf(l) == 0 {
		return
	}
	level := &l.lock.waiters.levels[l.group.Level]
	byTurn.Push(&level.candidates, l)
	level.maxLimit = max(level.maxLimit, t.limitOf(l))
}

// detach takes a wait list out of the competition for its lock. What it does depends on the list's state:
//
//   - A list that is in line for the lock leaves the line.
//   - A list that was offered the lock loses the offer.
//   - A list that was skipped is removed from its group's skipped lists.
func (t *Table) detach(l *waitList) {
	switch {
	case l.heapIndex >= 0:
		byTurn.Remove(&l.lock.waiters.levels[l.group.Level].candidates, l.heapIndex)
	case l.offer != 0:
		t.withdrawOffer(l)
	case l.element != nil:
		l.group.skipped.Remove(l.element)
		l.element = nil
	}
}

// candidates is a min-heap of the wait lists that compete for a lock, ordered by their turn field.
type candidates = []*waitList

var byTurn = heap.Order[*waitList]{
	Less:  func(a, b *waitList) bool { return a.turn < b.turn },
	Moved: func(x *waitList, i int) { x.heapIndex = i },
}
