package queue

import (
	"iter"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Transition describes a change of a job's state, for the observer. When another agent adopts a running job, From and
// To are both Running. When a job is postponed without having run, Op is a Back operation, but From is not a running
// state.
type Transition struct {
	Seq      uint64
	From, To jobs.State
	At       time.Time
	Op       *journal.Op // valid only during the callback; nil when a backoff or a time limit has ended
	Message  *Message    // nil unless the message is in memory
	// Settlement is the settlement of this job that caused the change, or nil. It is the pointer that was passed to
	// [Queue.Settle].
	Settlement *Settlement
	// Out and Back are the journal's entries for the job before Op. At most one of them is set.
	Out  journal.Running
	Back journal.Returned
}

// Observe registers f as the callback for every change of a job's state, and for each new version of an id. f must not
// change the queue.
func (q *Queue) Observe(f func(Transition)) { q.observer = f }

// Jobs returns the table of the jobs that have left the backlog and have not ended. The caller must not change it. Jobs
// first finishes rebuilding the table, which can be slow while [Queue.Indexing] is true.
func (q *Queue) Jobs() *jobs.Table {
	q.jobs.Load(math.MaxInt)
	return q.jobs
}

// StateOf returns the state of the stored message seq at now.
func (q *Queue) StateOf(now time.Time, seq uint64) jobs.State {
	q.advance(now)
	if j := q.jobs.Get(seq); j != nil {
		return j.State
	}
	if q.state.Finished.Has(seq) {
		return jobs.Finished
	}
	return jobs.Fresh
}

// decide applies op to the queue's state, and queues it for the journal. The caller must refresh the job's share.
func (q *Queue) decide(op journal.Op) { q.decideOn(nil, op) }

// decideOn applies op to the queue's state and queues it for the journal, like decide. m is the job's message for the
// observer, and may be nil. All consequences of a job's change of state happen here, whatever its cause, so the locks,
// timers, caches and meters stay consistent with the journal.
func (q *Queue) decideOn(m *Message, decided journal.Op) {
	q.effects.Ops = append(q.effects.Ops, decided)
	op := &q.effects.Ops[len(q.effects.Ops)-1]
	var change Transition
	if q.observer != nil {
		change = Transition{Seq: op.Seq, At: q.now, Op: op, Message: m, Out: q.state.Out[op.Seq], Back: q.state.Back[op.Seq]}
		if s := q.settling; s != nil && s.Seq == op.Seq {
			change.Settlement = s
		}
	}
	lock := q.state.Locks[op.Seq]
	was, is := q.jobs.Apply(q.at, op)
	if is == jobs.Fresh {
		if op.Kind == journal.Replace && q.observer != nil {
			q.observer(change)
		}
		return // the operation does not change a job
	}
	q.locks.syncJob(op.Seq, &was, lock, is)
	if was.State == jobs.Fresh {
		q.deadlines.Remove(op.Seq)
	}
	if len(q.rereads.fetched) > 0 && is != jobs.Ready {
		q.rereads.drop(op.Seq)
	}
	if was.State.HasSlot() && !is.HasSlot() {
		delete(q.previousAttempts, op.Seq)
		held := max(q.at.Sub(was.Since), 0)
		q.sched.end(q.elapsed(), &was, held)
		q.usage.end(q.at, was.Group.Level, q.keyOf(shareOfJob(&was), op.Line), held)
		if was.Isolation == journal.Alone {
			q.isolation.noteAloneEnded(op.Seq)
		}
	}
	if is == jobs.GivenUp {
		q.effects.GivenUp = append(q.effects.GivenUp, op.Seq)
	}
	if q.observer != nil {
		change.From, change.To = was.State, is
		q.observer(change)
	}
}

// resetJobs creates a new scheduler, and starts rebuilding the job table from the journal's state. The queue must have
// no shares yet.
func (q *Queue) resetJobs() {
	q.sched = newScheduler(&q.def)
	q.isolation.reset(q.def.Levels, q.sched)
	q.totals = newTenantTotals(q.def.Levels)
	q.usage.reset(q.at, q.def.Levels)
	q.accounts.reset(q.keyed)
	q.jobs.Reset(q.def.Levels)
	q.loadJobs()
}

func (h host) GroupOf(subject string) *jobs.Group  { return &shareOfLine(h.lineOf(subject)).jobs }
func (h host) Now() journal.Instant                { return h.at }
func (h host) Instant(t time.Time) journal.Instant { return h.instant(t) }

// Expiry converts an expiry from the journal's encoding (see [journal.Op.At]) to the leader's clock. It returns 0 if
// the job never expires.
func (h host) Expiry(kept journal.Instant) journal.Instant {
	switch {
	case kept >= 0:
		return h.fromWall(kept)
	case h.def.TTL > 0:
		return h.fromWall((-kept).Add(h.def.TTL))
	}
	return 0
}

// Moved updates the per-tenant counts for status after a job has changed state, if the queue does not track tenants
// separately.
func (h host) Moved(subject string, from, to jobs.State) {
	if h.keyed {
		return
	}
	var change tally
	change.add(from, -1)
	change.add(to, 1)
	h.totals.unkeyed.add(AddressOf(&h.def, subject).Key, change)
}

// Loaded is the job table's callback for each job that it loads from the journal's state. It counts a running job from
// an earlier leader or definition in the scheduler, the usage meters and the tenant's limit.
func (h host) Loaded(j *jobs.Job) {
	h.locks.trackUnstarted(j.Seq, j.State)
	if !j.State.HasSlot() {
		return
	}
	s := shareOfJob(j)
	weight, _ := h.configuredWeight(s.tenant)
	h.sched.resume(h.elapsed(), s, weight)
	h.usage.resume(h.at, s.level, h.keyOf(s, j.Subject))
	h.updateCapped(s.tenant)
}

// inFlight iterates over the jobs that occupy a slot: those that are running or being revoked.
func (q *Queue) inFlight() iter.Seq[*jobs.Job] {
	return func(yield func(*jobs.Job) bool) {
		for _, state := range []jobs.State{jobs.Running, jobs.Revoking} {
			for j := range q.jobs.Ascend(state, 0) {
				if !yield(j) {
					return
				}
			}
		}
	}
}

func shareOfJob(j *jobs.Job) *share { return j.Group.Owner.(*share) }

// keyOf returns the tenant of a subject in the share s. It works even if the queue does not track tenants separately.
func (q *Queue) keyOf(s *share, subject string) string {
	if q.keyed {
		return s.key
	}
	return AddressOf(&q.def, subject).Key
}

// tenantOf returns the tenant under which key is scheduled, or nil if that tenant has no jobs. If the queue does not
// track tenants separately, all keys map to one tenant.
func (q *Queue) tenantOf(key string) *tenant {
	if !q.keyed {
		key = ""
	}
	return q.tenants[key]
}
