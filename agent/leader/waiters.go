package leader

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/queue"
)

// waiter is a member that waits to be woken when the queue has work.
type waiter struct {
	incarnation string
	accepts     queue.Accepts
	wake        func()
	arrival     uint64
}

// waiters holds the members whose last take found the queue empty, each at most once. The zero value is empty.
type waiters struct {
	lists         [queue.AcceptsShared + 1]list.List // one for each value of Take.Accepts, in order of arrival
	byIncarnation map[string]*list.Element
	arrivals      uint64
}

func (ws *waiters) len() int { return len(ws.byIncarnation) }

// add appends a member to the waiters, and replaces any earlier entry of that member. work is the callback that wakes
// it.
func (ws *waiters) add(incarnation string, accepts queue.Accepts, work func()) {
	if ws.byIncarnation == nil {
		ws.byIncarnation = map[string]*list.Element{}
	}
	ws.drop(incarnation)
	ws.arrivals++
	ws.byIncarnation[incarnation] = ws.lists[accepts].PushBack(&waiter{incarnation, accepts, work, ws.arrivals})
}

func (ws *waiters) drop(incarnation string) {
	if e := ws.byIncarnation[incarnation]; e != nil {
		ws.lists[e.Value.(*waiter).accepts].Remove(e)
		delete(ws.byIncarnation, incarnation)
	}
}

// pop removes and returns the longest-waiting member whose accepts value is at most weakest, which means that it
// accepts at least the same jobs. It returns nil if there is none.
func (ws *waiters) pop(weakest queue.Accepts) (first *waiter) {
	for accepts := range weakest + 1 {
		if e := ws.lists[accepts].Front(); e != nil && (first == nil || e.Value.(*waiter).arrival < first.arrival) {
			first = e.Value.(*waiter)
		}
	}
	if first != nil {
		ws.drop(first.incarnation)
	}
	return first
}
