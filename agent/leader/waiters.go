package leader

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/queue"
)

// waiter is a member that wants to know when there is work.
type waiter struct {
	boot    string
	accepts queue.Accepts
	work    func()
	arrival uint64
}

// waiters are the members that were told that there is nothing, each once. The zero value has none.
type waiters struct {
	lines    [queue.AcceptsShared + 1]list.List // by what they accept, in the order of arrival
	byBoot   map[string]*list.Element
	arrivals uint64
}

func (ws *waiters) len() int { return len(ws.byBoot) }

// add puts a member behind all others.
func (ws *waiters) add(boot string, accepts queue.Accepts, work func()) {
	if ws.byBoot == nil {
		ws.byBoot = map[string]*list.Element{}
	}
	ws.drop(boot)
	ws.arrivals++
	ws.byBoot[boot] = ws.lines[accepts].PushBack(&waiter{boot, accepts, work, ws.arrivals})
}

func (ws *waiters) drop(boot string) {
	if e := ws.byBoot[boot]; e != nil {
		ws.lines[e.Value.(*waiter).accepts].Remove(e)
		delete(ws.byBoot, boot)
	}
}

// pop removes the member that has waited longest of those that accept at least so much; nil if there is none.
func (ws *waiters) pop(weakest queue.Accepts) (first *waiter) {
	for accepts := range weakest + 1 {
		if e := ws.lines[accepts].Front(); e != nil && (first == nil || e.Value.(*waiter).arrival < first.arrival) {
			first = e.Value.(*waiter)
		}
	}
	if first != nil {
		ws.drop(first.boot)
	}
	return first
}
