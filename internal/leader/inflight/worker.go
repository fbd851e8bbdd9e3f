package inflight

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// Load is a counter of jobs in flight. A job counts from the call of [Job.Assign] until it leaves its [Table]. The zero
// value is ready to use.
type Load struct{ jobs, busy, unsettled, adopted atomic.Int64 }

// Adopted returns how many of the jobs another agent process has delivered.
func (l *Load) Adopted() int { return int(l.adopted.Load()) }

// Busy is like [Load.Jobs], but leaves out the jobs for which [Job.Vacate] was called.
func (l *Load) Busy() int { return int(l.busy.Load()) }

// Unsettled is like [Load.Jobs], but leaves out the jobs whose settlements are on their way to the leader.
func (l *Load) Unsettled() int { return int(l.unsettled.Load()) }

// Jobs returns the number of in-flight jobs that count in this load.
func (l *Load) Jobs() int { return int(l.jobs.Load()) }

// Worker tracks the jobs of one worker process across all its sessions. A crash would interrupt all these jobs
// together. The zero value is an idle worker. A nil Worker represents an app without a session, which cannot be
// isolated and accepts every job.
type Worker struct {
	unsettled atomic.Int64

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

// Unsettled returns the number of the worker's jobs whose settlements are not yet on their way to the leader.
func (w *Worker) Unsettled() int {
	if w == nil {
		return 0
	}
	return int(w.unsettled.Load())
}

// HasRoom records that the worker has asked for n more jobs. The worker must then have slots for its running jobs and
// for n more, so HasRoom raises the estimated number of its slots to that sum. It does not raise the estimate above the
// given limit.
func (w *Worker) HasRoom(n, limit int) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.occupancy.Slots = max(w.occupancy.Slots, min(w.occupancy.Jobs+n, limit))
}

// Reserve lets the worker drain, by stopping all other callers from giving it new jobs until the given end time. The
// holder argument identifies the caller. Reserve does nothing while another caller's reservation is active. A zero end
// time ends the caller's own reservation.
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

// ClosedTo reports whether the given caller must not give the worker a job now. That is so if the worker is running a
// job that must run alone, or if another caller has reserved the worker.
func (w *Worker) ClosedTo(caller any, now time.Time) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.occupancy.Exclusive() || w.holder != caller && now.Before(w.until)
}

// admit adds a job to the worker if crash isolation allows that, and reports whether it did. The argument describes the
// job's risk of crashing the worker. The check and the update are atomic, because several queues can offer jobs
// concurrently.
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
