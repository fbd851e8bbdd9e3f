package inflight

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// Load counts the in-flight jobs that [Job.Assign] has attributed to it. A job stops counting when it leaves its
// [Table]. The zero value is ready to use.
type Load struct{ jobs atomic.Int64 }

// Jobs returns the number of in-flight jobs that count in this load.
func (l *Load) Jobs() int { return int(l.jobs.Load()) }

// Worker tracks the jobs of one worker process across all its sessions. A crash would interrupt all these jobs
// together. The zero value is an idle worker. A nil Worker represents an app without a session, which cannot be
// isolated and accepts every job.
type Worker struct {
	mu        sync.Mutex
	occupancy queue.Company
	holder    any // see Reserve
	until     time.Time
}

// Occupancy is a snapshot of how many jobs a worker is running, and which jobs it can accept.
type Occupancy struct {
	Jobs      int
	Accepts   queue.Accepts // which isolated jobs it can run, unless it is Exclusive
	Exclusive bool          // it is running a job alone, and accepts no other job
}

// Occupancy returns a snapshot of the worker's current jobs.
func (w *Worker) Occupancy() Occupancy {
	if w == nil {
		return Occupancy{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return Occupancy{Jobs: w.occupancy.Jobs, Accepts: w.occupancy.Accepts(), Exclusive: w.occupancy.Exclusive()}
}

// HasRoom records that the worker has asked for n more jobs, and raises the estimate of its slots to match. The request
// can raise the estimate to at most limit.
func (w *Worker) HasRoom(n, limit int) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.occupancy.Slots = max(w.occupancy.Slots, min(w.occupancy.Jobs+n, limit))
}

// Reserve stops all callers except holder from giving the worker new jobs before the time until, so that the worker
// drains. It does nothing while another holder's reservation is active. A zero until ends the holder's own reservation.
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

// ClosedTo reports whether caller must not give the worker a job now, because the worker is running a job alone or
// another caller has reserved it.
func (w *Worker) ClosedTo(caller any, now time.Time) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.occupancy.Exclusive() || w.holder != caller && now.Before(w.until)
}

// admit adds a job with the crash risk r to the worker, and reports whether isolation allowed that. The check and the
// update are atomic, because several queues may offer jobs concurrently.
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
