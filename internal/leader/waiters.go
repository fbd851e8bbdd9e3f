package leader

import (
	"container/list"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// waiter is an agent that waits for the leader to wake it when the queue has work.
type waiter struct {
	incarnation string
	accepts     queue.Accepts
	standby     bool // its take was exempt from the rules that keep slots
	wake        func()
	arrival     uint64
}

// waiters holds the agents whose last request for jobs found the queue empty, so that the leader can wake them when
// there is work. Each agent is listed at most once. The zero value is empty.
type waiters struct {
	lists         [queue.AcceptsShared + 1]list.List // one for each value of Take.Accepts, in order of arrival
	byIncarnation map[string]*list.Element
	arrivals      uint64
	standbys      int
}

func (ws *waiters) len() int { return len(ws.byIncarnation) }

// add appends an agent to the waiters, and replaces any earlier entry of that agent.
func (ws *waiters) add(w waiter) {
	if ws.byIncarnation == nil {
		ws.byIncarnation = map[string]*list.Element{}
	}
	ws.drop(w.incarnation)
	ws.arrivals++
	if w.arrival = ws.arrivals; w.standby {
		ws.standbys++
	}
	ws.byIncarnation[w.incarnation] = ws.lists[w.accepts].PushBack(&w)
}

func (ws *waiters) drop(incarnation string) {
	e := ws.byIncarnation[incarnation]
	if e == nil {
		return
	}
	w := e.Value.(*waiter)
	ws.lists[w.accepts].Remove(e)
	delete(ws.byIncarnation, incarnation)
	if w.standby {
		ws.standbys--
	}
}

// popStandby removes and returns a waiting agent whose take was exempt. It returns nil if there is none.
func (ws *waiters) popStandby() *waiter {
	for i := range ws.lists {
		for e := ws.lists[i].Front(); e != nil; e = e.Next() {
			if w := e.Value.(*waiter); w.standby {
				ws.drop(w.incarnation)
				return w
			}
		}
	}
	return nil
}

// pop removes and returns the longest-waiting agent that can run all the jobs that the given [queue.Accepts] value
// allows. It returns nil if there is none.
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

// workerAbsenceHeartbeats is how long a queue counts as served after the latest request for jobs.
const workerAbsenceHeartbeats = 3

// hasWorkers reports whether any worker serves the queue: one is running a job, waits for a job, or has just asked for
// one. A worker that left while it was waiting counts until the leader wakes its agent.
func (l *leader) hasWorkers() bool {
	busyOrWaiting := len(l.q.State().Out) + l.waiters.len() + len(l.takes) + len(l.parked)
	return busyOrWaiting > 0 || l.w.Now().Sub(l.lastTakeAt) < workerAbsenceHeartbeats*l.m.o.Beat
}
