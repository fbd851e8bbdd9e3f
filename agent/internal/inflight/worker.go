package inflight

import (
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Load counts the jobs that were assigned to it and are still in their table. The zero value has none.
type Load struct{ jobs atomic.Int64 }

// Jobs returns the count.
func (l *Load) Jobs() int { return int(l.jobs.Load()) }

// Worker is the load of one session: the jobs that a crash of one process would take down together. The zero value is idle. A nil Worker
// stands for an app without a session, which cannot be isolated and accepts everything.
type Worker struct {
	mu       sync.Mutex
	jobs     int
	isolated journal.Isolation // of its one isolated job; Shared without one
}

// Occupancy describes a worker at one moment.
type Occupancy struct {
	Jobs      int
	Accepts   queue.Accepts // which isolated jobs it can run, unless it is Exclusive
	Exclusive bool          // it runs a job alone, and takes no other
}

// Occupancy returns what the worker holds now.
func (w *Worker) Occupancy() Occupancy {
	if w == nil {
		return Occupancy{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.occupancyLocked()
}

func (w *Worker) occupancyLocked() Occupancy {
	o := Occupancy{Jobs: w.jobs, Accepts: queue.AcceptsShared, Exclusive: w.isolated == journal.Alone}
	if w.jobs == 0 {
		o.Accepts = queue.AcceptsAlone
	} else if w.isolated == journal.Shared {
		o.Accepts = queue.AcceptsSuspect
	}
	return o
}

// admit checks and counts in one step, because the members of several queues may offer jobs at the same time.
func (w *Worker) admit(i journal.Isolation) bool {
	if w == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if o := w.occupancyLocked(); o.Exclusive || !o.Accepts.Allows(i) {
		return false
	}
	w.jobs++
	if i != journal.Shared {
		w.isolated = i
	}
	return true
}

func (w *Worker) release(i journal.Isolation) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs--
	if i != journal.Shared {
		w.isolated = journal.Shared
	}
}
