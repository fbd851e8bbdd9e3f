package queue

import (
	"iter"
	"math"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// Transition describes a change of a job's state, for the callback registered with [Queue.Observe]. There are two
// special cases:
//
//   - When a running job is transferred to another agent, From and To are both Running.
//   - When a job is postponed without having run, Op is a [journal.Back] operation, as for a retry, but From is not a
//     running state.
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

// Observe registers a callback that the queue calls for every change of a job's state. The queue also calls it when a
// job becomes the newest version of its id under the replace option. The callback must not change the queue.
func (q *Queue) Observe(f func(Transition)) { q.observer = f }

// Jobs returns the table of the jobs that have left the backlog and have not ended. The caller must not change the
// table. If the table is being rebuilt ([Queue.Indexing]), this method first completes the rebuild, which can be slow.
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

// decide applies an operation to the queue's state, and queues it to be written to the journal. It does not update the
// scheduler, so the caller must call Queue.refresh for the affected job's tenant and level.
func (q *Queue) decide(op journal.Op) { q.decideOn(nil, op) }

// decideOn is like Queue.decide: it applies an operation to the queue's state, and queues it for the journal. It also
// passes the job's message, which can be nil, to the callback registered with [Queue.Observe].
//
// Every change of a job's state has its side effects here, whatever its cause. That keeps the locks, timers, caches and
// usage meters consistent with the journal.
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
		q.spare.kinds.Remove(op.Seq)
		held := max(q.at.Sub(was.Since), 0)
		q.sched.end(q.elapsed(), &was, held)
		q.usage.end(q.at, op.Seq, was.Group.Level, q.keyOf(shareOfJob(&was), op.Line), held)
		if was.Isolation == journal.Alone {
			q.isolation.noteAloneEnded(op.Seq)
		}
	}
	if was.State.HasSlot() != is.HasSlot() {
		q.stall.activeAt = q.at
	}
	if was.State.HasSlot() {
		q.noteSpareMove(&was)
	}
	if q.spare.on && is.HasSlot() {
		q.noteSpareMove(q.jobs.Get(op.Seq))
	}
	if !is.HasSlot() {
		q.roomWaits.track(op.Seq, op.Past.Room)
		q.accounts.forgetCharge(op.Seq)
	}
	if is == jobs.GivenUp {
		q.effects.GivenUp = append(q.effects.GivenUp, op.Seq)
	}
	if q.observer != nil {
		change.From, change.To = was.State, is
		q.observer(change)
	}
}

// resetJobs creates a new scheduler, and starts rebuilding the job table from the journal's state. The caller must
// already have emptied q.shares, the per-tenant scheduling state.
func (q *Queue) resetJobs() {
	q.sched = newScheduler(&q.def, &q.pooled)
	q.isolation.reset(q.def.Levels, q.sched)
	q.resumes.reset(q.def.Levels)
	q.totals, q.pausedJobs = newTenantTotals(q.def.Levels), newPauseCount(q.def.Levels)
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

// Moved is the job table's callback for a job that has changed state. If the queue does not track tenants separately,
// Moved updates the per-tenant counts that status reports use. Otherwise it does nothing.
func (h host) Moved(subject string, from, to jobs.State) {
	if h.keyed {
		return
	}
	var change tally
	change.add(from, -1)
	change.add(to, 1)
	h.totals.unkeyed.add(AddressOf(&h.def, subject).Key, change)
}

// Loaded is the job table's callback for each job that it loads from the journal's state. If the job is still running
// from an earlier leader or queue definition, Loaded adds it to the fair-share accounting, the usage meters and its
// tenant's in-flight limit.
func (h host) Loaded(j *jobs.Job) {
	if !j.State.HasSlot() {
		h.roomWaits.track(j.Seq, h.state.Back[j.Seq].Past.Room)
		return
	}
	h.countRunning(j)
	h.noteSpareMove(j)
}

// countRunning accounts for a running job that did not go through Queue.start.
func (q *Queue) countRunning(j *jobs.Job) {
	j.Signalled = true // the journal does not record that, so assume it
	s := shareOfJob(j)
	weight, _ := q.configuredWeight(s.tenant)
	q.sched.resume(q.elapsed(), s, weight)
	q.usage.resume(q.at, j.Seq, s.level, q.keyOf(s, j.Subject))
	q.updateCapped(s.tenant)
	q.noteKind(s, j.Seq, spare.UnknownKind)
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

// keyOf returns the key of the tenant that owns a job, given the job's scheduling group s and its subject. If the queue
// does not track tenants separately, s holds the jobs of all tenants, so the key is parsed from the subject.
func (q *Queue) keyOf(s *share, subject string) string {
	if q.keyed {
		return s.key
	}
	return AddressOf(&q.def, subject).Key
}

// tenantOf returns the scheduling state for the given tenant key, or nil if that tenant has no jobs. If the queue does
// not track tenants separately, all keys have the same scheduling state. A pooled tenant leaves its pool.
func (q *Queue) tenantOf(key string) *tenant {
	if !q.keyed {
		key = ""
	}
	q.unpool(key)
	return q.tenants[key]
}
