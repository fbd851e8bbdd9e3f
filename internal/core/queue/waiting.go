package queue

import (
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/mapcursor"
)

// subjectCounts supplements the backlog's counts of jobs that were never delivered. It counts the jobs on irregular
// subjects and, if the queue does not track tenants separately, the jobs on each subject.
type subjectCounts struct {
	odd       int            // jobs on subjects that no Fairlead publisher writes
	bySubject map[string]int // used only if tenants are not tracked separately
}

// addWaiting adjusts q.waiting, the queue's supplementary counts of never-delivered jobs, by n jobs on the given
// subject. n can be negative. The backlog has separate counts, which addWaiting does not change.
func (q *Queue) addWaiting(subject string, n int) {
	if n == 0 {
		return
	}
	c, a := &q.waiting, AddressOf(&q.def, subject)
	if a.Odd {
		c.odd += n
	}
	if q.keyed {
		return
	}
	before := c.bySubject[subject]
	if before+n == 0 {
		delete(c.bySubject, subject)
	} else {
		c.bySubject[subject] = before + n
	}
	q.totals.unkeyed.add(a.Key, tally{waiting: max(before+n, 0) - max(before, 0)})
}

// waitingSubjects returns a cursor over the subjects for which the queue counts never-delivered jobs.
func (q *Queue) waitingSubjects() *mapcursor.Cursor[string] {
	if q.keyed {
		return q.backlog.SubjectNames()
	}
	return mapcursor.Over(q.waiting.bySubject)
}

// Saw tells the queue that a message with the given sequence and stored time exists. If it is the newest message so
// far, the queue records it in [journal.State.Seen].
func (q *Queue) Saw(at journal.Mark) {
	if at.Seq > q.state.Seen.Seq {
		q.state.Seen = at
	}
}

// Stored tells the queue that a new message was appended to the stream on subject. plan is the plan that the message
// names for its tenant, or "". A message that is already known is not counted again.
func (q *Queue) Stored(subject string, at journal.Mark, plan string) {
	q.Saw(at)
	q.learnPlan(subject, at, plan)
	if at.Seq <= q.Known() {
		return
	}
	q.sinceListing.add(subject, at.Seq)
	if q.poolStored(subject, at.Seq) {
		return
	}
	l := q.lineOf(subject)
	before := l.Waiting()
	q.backlog.MarkStored(l, at.Seq)
	q.addWaiting(subject, l.Waiting()-before)
	s := shareOfLine(l)
	q.countArrival(s, at.Seq, before == 0)
	q.totals.markDirty(s.tenant)
	if s.awake {
		q.updateSpare(s.tenant)
	} else {
		q.refresh(s)
	}
}

// Known returns the newest sequence that the queue knows of.
func (q *Queue) Known() uint64 { return q.backlog.Known() }
