package queue

import (
	"iter"
	"maps"
	"slices"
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

// Jobs returns the table of the jobs that have left the backlog and have not ended. Do not change it.
func (q *Queue) Jobs() *jobs.Table { return q.jobs }

// JobsOf returns up to most sequences above after of a tenant's jobs in a state, ascending. Where tenants are not told apart, it has to
// pass over the jobs of the others.
func (q *Queue) JobsOf(key string, state jobs.State, after uint64, most int) (seqs []uint64) {
	t := q.tenantOf(key)
	if t == nil {
		return nil
	}
	for _, s := range t.shares {
		end := len(seqs) + most
		for seq := range s.jobs.Ascend(state, after) {
			if len(seqs) >= end {
				break
			}
			if q.keyOf(s, q.subjectOf(seq)) == key {
				seqs = append(seqs, seq)
			}
		}
	}
	slices.Sort(seqs)
	return seqs[:min(len(seqs), most)]
}

// decide carries out an operation, and keeps it for the journal. The caller refreshes the share.
func (q *Queue) decide(op journal.Op) { q.decideOn(nil, op) }

// decideOn is decide for a message that is at hand. Whatever follows from a job's change of state, whichever the cause, happens here.
func (q *Queue) decideOn(m *Message, decided journal.Op) {
	q.ops = append(q.ops, decided)
	op := &q.ops[len(q.ops)-1]
	var change Transition
	if q.observer != nil {
		change = Transition{Seq: op.Seq, At: q.now, Op: op, Message: m, Out: q.state.Out[op.Seq], Back: q.state.Back[op.Seq]}
	}
	was, is := q.jobs.Apply(q.at, op)
	if is == jobs.Fresh {
		if op.Kind == journal.Replace && q.observer != nil {
			q.observer(change)
		}
		return // it is not about a job
	}
	if len(q.fetched) > 0 && is != jobs.Ready {
		q.letGo(op.Seq)
	}
	if was.State.HasSlot() && !is.HasSlot() {
		held := max(q.at.Sub(was.Since), 0)
		q.sched.end(q.elapsed(), &was, held)
		q.usage.end(q.at, was.Group.Level, q.keyOf(shareOfJob(&was), op.Line), held)
		if was.Isolation == journal.Alone {
			q.leftAlone(op.Seq)
		}
	}
	if is == jobs.GivenUp {
		q.givenUp = append(q.givenUp, op.Seq)
	}
	if q.observer != nil {
		change.From, change.To = was.State, is
		q.observer(change)
	}
}

// loadJobs builds the table and the scheduler from the state. There must be no shares yet.
func (q *Queue) loadJobs() {
	q.sched = newScheduler(&q.def)
	q.isolation.reset(q.def.Levels)
	q.census = newCensus(q.def.Levels)
	q.usage.reset(q.at, q.def.Levels)
	q.refills, q.givenUp = timers[*tenant]{}, nil
	q.jobs.Load(q.at, q.def.Levels)
	for j := range q.inFlight() {
		s := shareOfJob(j)
		weight, _ := q.given(s.tenant)
		q.sched.resume(q.elapsed(), s, weight)
		q.usage.resume(q.at, s.level, q.keyOf(s, q.subjectOf(j.Seq)))
		q.recap(s.tenant)
	}
	if !q.keyed {
		for _, key := range slices.Sorted(maps.Keys(q.state.Ledger.Tenants)) {
			if q.accountOf(key).Snoozed > q.at {
				q.census.noteSnooze(key)
			}
		}
	}
	for j := range q.jobs.Ascend(jobs.GivenUp, 0) {
		q.givenUp = append(q.givenUp, j.Seq)
	}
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

// subjectOf returns the subject of a job in the table.
func (q *Queue) subjectOf(seq uint64) string {
	if r, ok := q.delivery(seq); ok {
		return r.Line
	}
	return q.state.Back[seq].Line
}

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

// instant converts a time to the leader's clock: the wall time at which it began, and monotonic from there.
func (q *Queue) instant(t time.Time) journal.Instant {
	if t.IsZero() {
		return 0
	}
	return q.origin.Add(t.Sub(q.began))
}

// timeOf is the inverse of instant.
func (q *Queue) timeOf(i journal.Instant) time.Time {
	if i == 0 {
		return time.Time{}
	}
	return q.began.Add(i.Sub(q.origin))
}

func (q *Queue) elapsed() time.Duration { return q.at.Sub(q.origin) }

// Due tells the queue what time it is: backoffs, snoozes and time limits end, and rates allow more. It returns when to call it next; the
// zero time is never.
func (q *Queue) Due(now time.Time) time.Time {
	q.advance(now)
	if q.overdue() {
		return q.now.Add(overduePause)
	}
	var next journal.Instant
	for _, at := range [...]journal.Instant{q.jobs.NextDue(), q.instant(q.refills.next()), q.opens} {
		if at > q.at && (next == 0 || at < next) {
			next = at
		}
	}
	return q.timeOf(next)
}

// overduePause is the time between two steps through jobs that fell due together.
const overduePause = time.Millisecond

// advance moves the clock. Timers are only set for the future, so nothing falls due unless it moves.
func (q *Queue) advance(now time.Time) {
	if !now.After(q.now) {
		return
	}
	q.now, q.at = now, q.instant(now)
	q.fireTimers()
}

// overdue reports whether fireTimers has left jobs for its next call. Nothing starts until then, because one of them may come first.
func (q *Queue) overdue() bool {
	due := q.jobs.NextDue()
	return due != 0 && due <= q.at
}

// fireTimers handles the tenants whose time has come, and at most turnSteps such jobs.
func (q *Queue) fireTimers() {
	now := q.now
	for range turnSteps {
		j := q.jobs.Advance(q.at)
		if j == nil {
			break
		}
		from := jobs.BackingOff
		if j.State == jobs.Revoking {
			from = jobs.Running
			q.announce(j.Seq)
		}
		q.refresh(shareOfJob(j))
		if q.observer != nil {
			q.observer(Transition{Seq: j.Seq, From: from, To: j.State, At: now})
		}
	}
	for t, ok := q.refills.take(now); ok; t, ok = q.refills.take(now) {
		if t.reminder <= q.at && len(t.shares) > 0 {
			q.reckon(t)
			q.refreshTenant(t)
		}
	}
}
