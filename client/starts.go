package client

import "sync"

// startQueue distributes jobs among handler goroutines, in the order in which they were added. It is safe for concurrent use.
type startQueue struct {
	mu      sync.Mutex
	waiting []*job // jobs that no goroutine has taken yet
	standby bool   // a new goroutine is about to take the next job
}

// start queues jobs for their handlers.
func (w *worker) start(jobs []*job) {
	q := &w.starts
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, jobs...)
	w.callStandbyLocked()
}

func (w *worker) callStandbyLocked() {
	if q := &w.starts; len(q.waiting) > 0 && !q.standby {
		q.standby = true
		go w.runHandlers()
	}
}

// runHandlers runs the handlers of the queued jobs until none is left. Before it runs a handler, it makes sure that a spare
// goroutine is starting for the next job. All jobs can therefore run concurrently, but quick jobs do not need one
// goroutine each.
func (w *worker) runHandlers() {
	q := &w.starts
	q.mu.Lock()
	q.standby = false
	for len(q.waiting) > 0 {
		j := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		w.callStandbyLocked()
		q.mu.Unlock()
		w.handle(j)
		q.mu.Lock()
	}
	q.mu.Unlock()
}
