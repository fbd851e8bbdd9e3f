package inflight

import (
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Job is one delivery that occupies a slot at this agent.
type Job struct {
	// take is the number of the request under which the leader has assigned the job to this agent. After an adoption,
	// it differs from the number in token.
	take     uint64
	token    journal.Delivery
	risk     queue.Risk
	settling bool // its settlement is in flight, and the response will give the outcome
	local    bool // only this agent still counts its slot, because the leader has freed it
	adopted  bool // another agent process has delivered it
	removed  bool // it has left its table
	revoked  atomic.Bool
	vacated  atomic.Bool
	load     *Load   // nil until it is assigned
	worker   *Worker // nil without a session
}

// Revoked reports whether the leader has revoked the job. It returns false if j is nil.
func (j *Job) Revoked() bool { return j != nil && j.revoked.Load() }

// Isolation returns the job's crash isolation mode, which restricts the other jobs that may run in the same worker.
func (j *Job) Isolation() journal.Isolation { return j.risk.Isolation }

// Assign gives the job to a worker, and adds the job to the given counter of jobs in flight. The worker is nil for an
// app without a session. Assign returns false and changes nothing if crash isolation forbids the worker to run the job
// now.
func (j *Job) Assign(load *Load, w *Worker) bool {
	if !w.admit(j.risk) {
		return false
	}
	j.load, j.worker = load, w
	load.jobs.Add(1)
	load.busy.Add(1)
	j.countUnsettled(1)
	return true
}

// AssignAdopted adds a job that is already running to the given counter. It does nothing if the job has one.
func (j *Job) AssignAdopted(load *Load) {
	if j.adopted && j.load == nil {
		j.Assign(load, nil)
		load.adopted.Add(1)
	}
}

// Join adds an adopted job to the worker that runs it, which becomes known only when that worker reconnects. If the
// job has been vacated meanwhile, it takes its slot again. Call Join on the goroutine that owns the job's table.
func (j *Job) Join(w *Worker) {
	if j.load == nil || j.worker != nil || j.removed || j.settling {
		return
	}
	if j.vacated.Swap(false) {
		j.load.busy.Add(1)
	}
	if w.admit(j.risk) {
		j.worker = w
		w.unsettled.Add(1)
	}
}

// Vacate records that the job's handler has ended, or that its worker seems to be gone, so that its capsule can fetch the
// next job. Any goroutine may call it, also with a nil job.
func (j *Job) Vacate() {
	if j != nil && j.load != nil && !j.vacated.Swap(true) {
		j.load.busy.Add(-1)
	}
}

// leave stops counting the job as unsettled, unless that has happened before.
func (j *Job) leave() {
	if j.load != nil && !j.settling {
		j.countUnsettled(-1)
	}
}

func (j *Job) countUnsettled(n int64) {
	j.load.unsettled.Add(n)
	if j.worker != nil {
		j.worker.unsettled.Add(n)
	}
}

// Attempt is what a leader tells the agent that adopts a job.
type Attempt struct {
	Number    int           `json:"number"`
	Past      journal.Past  `json:"past,omitzero"`
	TimeLimit time.Duration `json:"time_limit,omitempty"` // 0 means none
	Elapsed   time.Duration `json:"elapsed,omitempty"`    // since the attempt began; 0 if that is unknown
	// Line is the job's subject without the queue's prefix. No leader knows the
	// kind of a job that an earlier one has started.
	Line string `json:"line,omitempty"`
	Lock string `json:"lock,omitempty"`
	Kind string `json:"kind,omitempty"`
}

// Table holds one queue's jobs that are in flight at this agent. The zero value is empty.
type Table struct {
	jobs    map[uint64]*Job
	adopted int
}

// Adopted returns the number of jobs that another agent process has delivered.
func (t *Table) Adopted() int { return t.adopted }

// Add inserts the jobs that the leader delivered in one response, and returns their entries in the same order. Each
// entry replaces any earlier delivery of the same job.
func (t *Table) Add(token journal.Delivery, taken []queue.Taken) []Job {
	jobs := make([]Job, len(taken))
	for i := range taken {
		j := &jobs[i]
		j.take, j.token, j.risk = token.Take, token, taken[i].Risk()
		t.put(taken[i].Seq, j)
	}
	return jobs
}

// Adopt inserts a job that another agent process delivered, and that this agent now takes over. It returns the job's
// entry. The take argument is the number of the request in which this agent asked the leader for the job. If the same
// delivery is adopted several times, the table keeps the highest number, as the leader does. The attempt may be nil.
func (t *Table) Adopt(seq uint64, token journal.Delivery, take uint64, attempt *Attempt) *Job {
	if j := t.find(seq, token); j != nil {
		j.take = max(j.take, take)
		return j
	}
	j := &Job{take: take, token: token, adopted: true}
	if attempt != nil {
		j.risk = queue.Risk{Isolation: attempt.Past.Isolation, Losses: int(attempt.Past.Losses)}
	}
	t.put(seq, j)
	t.adopted++
	return j
}

// Settling tells the table that a delivery's result (an ack, nack, reject or snooze) was sent to the leader. From then
// on, the table ignores it if the leader revokes that delivery.
func (t *Table) Settling(seq uint64, token journal.Delivery) {
	if j := t.find(seq, token); j != nil {
		j.leave()
		j.settling = true
	}
}

// Settled removes a delivery from the table, after the leader has responded to its ack, nack, reject or snooze. It does
// not affect a later delivery of the same job.
func (t *Table) Settled(seq uint64, token journal.Delivery) {
	if t.find(seq, token) != nil {
		t.remove(seq)
	}
}

// Revoke marks the listed jobs as taken back by the leader. It returns the jobs for which something has changed: those
// that were not marked before, and those whose slot it has now freed. A job keeps its slot while its handler has yet to
// stop; see [KeepsSlot].
func (t *Table) Revoke(list []queue.Holding) (revoked []queue.Holding) {
	for _, h := range list {
		j := t.jobs[h.Seq]
		if j == nil || j.take != h.Take || j.settling {
			continue
		}
		known := j.revoked.Swap(true)
		j.local = !h.Keep
		if !KeepsSlot(h) {
			t.remove(h.Seq)
		} else if known {
			continue
		}
		revoked = append(revoked, h)
	}
	return revoked
}

// KeepsSlot reports whether a job that the leader has revoked keeps its slot at this agent until the job's result, such
// as an ack or a nack, is reported.
func KeepsSlot(h queue.Holding) bool { return h.Keep || h.Cancelled }

// Holdings returns up to limit jobs to report in a heartbeat, and whether the list is complete. It omits the jobs whose
// slots the leader has already freed. The order is random, so that every job is reported eventually even if there are
// more than limit.
func (t *Table) Holdings(limit int) (list []queue.Holding, all bool) {
	for seq, j := range t.jobs {
		if len(list) == limit {
			return list, false
		}
		if !j.local {
			list = append(list, queue.Holding{Seq: seq, Take: j.take, Keep: j.revoked.Load()})
		}
	}
	return list, true
}

// Len returns the number of jobs.
func (t *Table) Len() int { return len(t.jobs) }

func (t *Table) find(seq uint64, token journal.Delivery) *Job {
	if j := t.jobs[seq]; j != nil && j.token == token {
		return j
	}
	return nil
}

func (t *Table) put(seq uint64, j *Job) {
	if t.jobs == nil {
		t.jobs = map[uint64]*Job{}
	}
	t.remove(seq)
	t.jobs[seq] = j
}

// remove deletes the job with the given sequence from the table, and subtracts it from the job counts of its [Load] and
// its [Worker]. Apart from [Job.Vacate], no other function frees a slot.
func (t *Table) remove(seq uint64) {
	j := t.jobs[seq]
	if j == nil {
		return
	}
	delete(t.jobs, seq)
	j.removed = true
	if j.adopted {
		t.adopted--
	}
	if j.load != nil {
		if j.adopted {
			j.load.adopted.Add(-1)
		}
		j.leave()
		j.worker.release(j.risk)
		j.Vacate()
		j.load.jobs.Add(-1)
	}
}
