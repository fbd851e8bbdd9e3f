package inflight

import (
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Job is one delivery that occupies a slot at this agent.
type Job struct {
	take     uint64 // by which the leader knows that this agent has it; after an adoption it differs from the token's
	token    journal.Delivery
	risk     queue.Risk
	settling bool // its settlement is on the way, and the answer will say what became of it
	local    bool // only this agent keeps its slot: an older leader frees that of a cancelled job at once
	revoked  atomic.Bool
	load     *Load   // nil until it is assigned
	worker   *Worker // nil without a session
}

// Revoked reports whether the leader has revoked the job. It is false for nil.
func (j *Job) Revoked() bool { return j != nil && j.revoked.Load() }

// Isolation says which jobs may run in the same session.
func (j *Job) Isolation() journal.Isolation { return j.risk.Isolation }

// Assign counts the job in a load and gives it to a worker, which may be nil. It returns false, and changes nothing, if the worker must
// not run the job now.
func (j *Job) Assign(load *Load, w *Worker) bool {
	if !w.admit(j.risk) {
		return false
	}
	j.load, j.worker = load, w
	load.jobs.Add(1)
	return true
}

// Table holds the jobs of one queue. The zero value is empty.
type Table struct{ jobs map[uint64]*Job }

// Add enters the jobs of a take, and returns them in the same order. An earlier delivery of one of them is over.
func (t *Table) Add(token journal.Delivery, taken []queue.Taken) []Job {
	jobs := make([]Job, len(taken))
	for i := range taken {
		j := &jobs[i]
		j.take, j.token, j.risk = token.Take, token, taken[i].Risk()
		t.put(taken[i].Seq, j)
	}
	return jobs
}

// Adopt enters a delivery that another run of an agent made. Of several adoptions the last one counts, as it does at the leader.
func (t *Table) Adopt(seq uint64, token journal.Delivery, take uint64) {
	if j := t.find(seq, token); j != nil {
		j.take = max(j.take, take)
		return
	}
	t.put(seq, &Job{take: take, token: token})
}

// Settling notes that a delivery's settlement was sent.
func (t *Table) Settling(seq uint64, token journal.Delivery) {
	if j := t.find(seq, token); j != nil {
		j.settling = true
	}
}

// Settled removes a delivery whose settlement the leader has answered. A later delivery of the same job stays.
func (t *Table) Settled(seq uint64, token journal.Delivery) {
	if t.find(seq, token) != nil {
		t.remove(seq)
	}
}

// Revoke applies a leader's revocations, and returns those that are news. A job whose handler has yet to stop keeps its slot.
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

// KeepsSlot reports whether a revoked job occupies its slot at the agent until it is settled.
func KeepsSlot(h queue.Holding) bool { return h.Keep || h.Cancelled }

// Holdings returns up to most jobs for a heartbeat, and whether that is all of them. The order is random, so that each of very many jobs
// is named sooner or later.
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

// remove is the only place that frees a slot.
func (t *Table) remove(seq uint64) {
	j := t.jobs[seq]
	if j == nil {
		return
	}
	delete(t.jobs, seq)
	if j.load != nil {
		j.worker.release(j.risk)
		j.load.jobs.Add(-1)
	}
}
