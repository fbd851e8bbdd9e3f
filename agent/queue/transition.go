package queue

import (
	"iter"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Transition is a change of a job. An adoption goes from Running to Running. A job that is put off without having run has a Back
// operation, but a From that has no slot.
type Transition struct {
	Seq      uint64
	From, To jobs.State
	At       time.Time
	Op       *journal.Op // valid during the call; nil when a backoff or a time limit has ended
	Message  *Message    // nil unless the queue has it at hand
	// Out and Back are what the journal said about the job before Op; one of them at most is set.
	Out  journal.Running
	Back journal.Returned
}

// Observe has f called after every change of a job, and after each new version of an id. f must not change the queue.
func (q *Queue) Observe(f func(Transition)) { q.observer = f }

// Jobs returns the table of the jobs that have left the backlog and have not ended. Do not change it. It completes the table first, which
// is a long step while the queue is [Queue.Indexing].
func (q *Queue) Jobs() *jobs.Table {
	q.jobs.Load(math.MaxInt)
	return q.jobs
}

// StateOf returns where a stored message stands.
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

// decide carries out an operation, and keeps it for the journal. The caller refreshes the share.
func (q *Queue) decide(op journal.Op) { q.decideOn(nil, op) }

// decideOn is decide for a message that is at hand. Whatever follows from a job's change of state, whichever the cause, happens here.
func (q *Queue) decideOn(m *Message, decided journal.Op) {
	q.effects.Ops = append(q.effects.Ops, decided)
	op := &q.effects.Ops[len(q.effects.Ops)-1]
	var change Transition
	if q.observer != nil {
		change = Transition{Seq: op.Seq, At: q.now, Op: op, Message: m, Out: q.state.Out[op.Seq], Back: q.state.Back[op.Seq]}
	}
	lock := q.state.Locks[op.Seq]
	was, is := q.jobs.Apply(q.at, op)
	if is == jobs.Fresh {
		if op.Kind == journal.Replace && q.observer != nil {
			q.observer(change)
		}
		return // it is not about a job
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

// resetJobs begins to build the table and the scheduler from the state. There must be no shares yet.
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

func (h host) Expiry(kept journal.Instant) journal.Instant {
	switch {
	case kept >= 0:
		return h.fromWall(kept)
	case h.def.TTL > 0:
		return h.fromWall((-kept).Add(h.def.TTL))
	}
	return 0
}

func (h host) Moved(subject string, from, to jobs.State) {
	if h.keyed {
		return
	}
	var change tally
	change.add(from, -1)
	change.add(to, 1)
	h.totals.unkeyed.add(AddressOf(&h.def, subject).Key, change)
}

// Loaded counts a job that was started or put off under an earlier leader or definition.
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

// inFlight yields the jobs that have a slot.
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

// keyOf returns the tenant of one of a share's subjects, also where tenants are not told apart.
func (q *Queue) keyOf(s *share, subject string) string {
	if q.keyed {
		return s.key
	}
	return AddressOf(&q.def, subject).Key
}

// tenantOf returns the tenant under which a key is scheduled; nil if that has no jobs.
func (q *Queue) tenantOf(key string) *tenant {
	if !q.keyed {
		key = ""
	}
	return q.tenants[key]
}
