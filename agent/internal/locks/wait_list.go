package locks

import (
	"container/heap"
	"container/list"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/ordered"
	"github.com/fairlead/fairlead/priority"
)

type waitListKey struct {
	lock  *lock
	group *Group
	key   string
}

// waitList is the blocked jobs of one lock, level and tenant. It has an offer, or is a candidate for one, or was passed over because its
// group was closed. In the middle of a change it is none of these, and is called detached.
type waitList struct {
	waitListKey
	jobs      ordered.Seqs
	turn      int64         // within a level, the lowest gets the next offer
	offer     uint64        // the sequence of its first job while that has an offer; otherwise 0
	heapIndex int           // among the lock's candidates; -1 if it is none
	element   *list.Element // its place in Group.contested if it has an offer, and otherwise in Group.passed; nil if it has none

	owedFrom uint64 // the value of Group.starts from which the line is owed a turn; 0 until it has had or missed one
	expired  uint8  // reservations that have ended unused since its last turn
}

func (l *waitList) first() uint64 { return l.jobs.Next(0) }

// isContested reports whether the line's lock has had another line too.
func (l *waitList) isContested() bool { return l.lock.waiters.only != l }

// waiters is the lines of one lock.
type waiters struct {
	waitLists int
	blocked   int
	only      *waitList // the first line, until there is a second one
	levels    []levelWaiters
	guard     *priority.Levels // nil without a starvation guard
	promoted  *waitList        // has an offer that the guard has put before those of all levels
}

// levelWaiters is the lines of one lock and level.
type levelWaiters struct {
	offers     int
	candidates candidates
	maxLimit   int // no candidate's first job has a higher limit
}

// limitOf returns the limit of a line's first job.
func (t *Table) limitOf(l *waitList) int { return t.blocked.get(l.first()).limit }

// waitListOf finds or adds the line of a job. A new line is empty and detached.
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

// dropWaitList removes a line that is empty and detached.
func (t *Table) dropWaitList(l *waitList) {
	delete(t.waitLists, l.waitListKey)
	l.lock.waiters.waitLists--
	if l.lock.waiters.waitLists == 0 {
		l.lock.waiters = nil
	}
}

// attach makes a detached line a candidate.
func (t *Table) attach(l *waitList) {
	level := &l.lock.waiters.levels[l.group.Level]
	heap.Push(&level.candidates, l)
	level.maxLimit = max(level.maxLimit, t.limitOf(l))
}

// detach takes a line's offer back, or removes it from the candidates or from the lines that were passed over.
func (t *Table) detach(l *waitList) {
	switch {
	case l.heapIndex >= 0:
		heap.Remove(&l.lock.waiters.levels[l.group.Level].candidates, l.heapIndex)
	case l.offer != 0:
		t.withdrawOffer(l)
	case l.element != nil:
		l.group.skipped.Remove(l.element)
		l.element = nil
	}
}

// candidates is a heap of lines, by turn.
type candidates []*waitList

func (c candidates) Len() int { return len(c) }

func (c candidates) Less(i, j int) bool { return c[i].turn < c[j].turn }

func (c candidates) Swap(i, j int) {
	c[i], c[j] = c[j], c[i]
	c[i].heapIndex, c[j].heapIndex = i, j
}

func (c *candidates) Push(x any) {
	l := x.(*waitList)
	l.heapIndex = len(*c)
	*c = append(*c, l)
}

func (c *candidates) Pop() any {
	last := len(*c) - 1
	l := (*c)[last]
	(*c)[last], *c, l.heapIndex = nil, (*c)[:last], -1
	return l
}
