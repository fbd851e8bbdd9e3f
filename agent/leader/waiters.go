package leader

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/queue"
)

// waiter is a member that wants to know when there is work.
type waiter struct {
	incarnation string
	accepts     queue.Accepts
	wake        func()
	arrival     uint64
}

// waiters are the members that were told that there is nothing, each once. The zero value has none.
type waiters struct {
	lists         [queue.AcceptsShared + 1]list.List // by what they accept, in the order of arrival
	byIncarnation map[string]*list.Element
	arrivals      uint64
}

func (ws *waiters) len() int { return len(ws.byIncarnation) }

// add puts a member behind all others.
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

// pop removes the member that has waited longest of those that accept at least so much; nil if there is none.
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
