package queue

import (
	"github.com/fairlead/fairlead/agent/internal/mapcursor"
	"github.com/fairlead/fairlead/agent/journal"
)

// subjectCounts counts messages that were never handed out in the ways that lines do not.
type subjectCounts struct {
	odd       int            // on subjects that no publisher of Fairlead's writes
	bySubject map[string]int // only where tenants are not told apart
}

// addWaiting adds to the waiting messages of a subject.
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

// waitingSubjects walks through the subjects that have a count.
func (q *Queue) waitingSubjects() *mapcursor.Cursor[string] {
	if q.keyed {
		return q.backlog.Names()
	}
	return mapcursor.Over(q.waiting.bySubject)
}

// Saw notes the newest message that is known.
func (q *Queue) Saw(at journal.Mark) {
	if at.Seq > q.state.Seen.Seq {
		q.state.Seen = at
	}
}

// Stored notes a new message, behind all others, and the plan that it names for its tenant; "" is none.
func (q *Queue) Stored(subject string, at journal.Mark, plan string) {
	q.Saw(at)
	q.learnPlan(subject, at, plan)
	if at.Seq <= q.Known() {
		return
	}
	l := q.lineOf(subject)
	before := l.Waiting()
	q.backlog.Stored(l, at.Seq)
	q.addWaiting(subject, l.Waiting()-before)
	s := shareOfLine(l)
	q.totals.markDirty(s.tenant)
	if !s.awake {
		q.refresh(s)
	}
}

// Known returns the newest sequence that the queue knows of.
func (q *Queue) Known() uint64 { return q.backlog.Known() }
