package inflight

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// Load counts the jobs that were assigned to it and are still in their table. The zero value has none.
type Load struct{ jobs atomic.Int64 }

// Jobs returns the count.
func (l *Load) Jobs() int { return int(l.jobs.Load()) }

// Worker is the load of one process, over all its sessions: the jobs that a crash would take down together. The zero value is idle. A nil
// Worker stands for an app without a session, which cannot be isolated and accepts everything.
type Worker struct {
	mu        sync.Mutex
	occupancy queue.Company
	holder    any // see Reserve
	until     time.Time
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
	return Occupancy{Jobs: w.occupancy.Jobs, Accepts: w.occupancy.Accepts(), Exclusive: w.occupancy.Exclusive()}
}

// HasRoom notes that the worker asks for n jobs beside those that it holds, and may hold most.
func (w *Worker) HasRoom(n, limit int) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.occupancy.Slots = max(w.occupancy.Slots, min(w.occupancy.Jobs+n, limit))
}

// Reserve keeps others than holder from giving the worker jobs until a time, so that it becomes empty. It does nothing while another
// holder's reservation lasts. The zero time ends the holder's own.
func (w *Worker) Reserve(holder any, now, until time.Time) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.holder == holder || !now.Before(w.until) {
		w.holder, w.until = holder, until
	}
}

// ClosedTo reports whether the worker runs a job alone, or somebody else has reserved it.
func (w *Worker) ClosedTo(caller any, now time.Time) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.occupancy.Exclusive() || w.holder != caller && now.Before(w.until)
}

// admit checks and counts in one step, because the members of several queues may offer jobs at the same time.
func (w *Worker) admit(r queue.Risk) bool {
	if w == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.occupancy.Join(r)
}

func (w *Worker) release(r queue.Risk) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.occupancy.Leave(r)
}
