package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// subjectCounts counts messages that were never handed out in the ways that lines do not.
type subjectCounts struct {
	subjects  int            // listed so far
	odd       int            // on subjects that no publisher of Fairlead's writes
	bySubject map[string]int // only where tenants are not told apart
}

func (q *Queue) count(c *subjectCounts, subject string, n int) {
	if AddressOf(&q.def, subject).Odd {
		c.odd += n
	}
	if q.keyed {
		return
	}
	if c.bySubject == nil {
		c.bySubject = map[string]int{}
	}
	c.bySubject[subject] += n
	if c.bySubject[subject] == 0 {
		delete(c.bySubject, subject)
	}
}

// Listed notes that a subject has count messages up to a sequence, finished and running ones included. Call it once for each subject
// of a listing and then [Queue.Begin], and neither take nor clean in between. Shares and read-ahead survive a listing.
func (q *Queue) Listed(subject string, count int, upTo uint64) {
	l := q.lineOf(subject)
	q.backlog.List(l, count, upTo)
	q.count(&q.listing, subject, count)
	q.listing.subjects++
	if s := shareOfLine(l); !s.awake {
		q.refresh(s)
	}
}

// ListedSoFar returns how many subjects the listing under way has. [Queue.Define] discards them.
func (q *Queue) ListedSoFar() int { return q.listing.subjects }

// Begin completes the listing of a stream with these ends, and replaces the last one. What an operator has removed counts as purged.
func (q *Queue) Begin(now time.Time, first, last uint64) {
	for _, state := range []jobs.State{jobs.Running, jobs.Revoking, jobs.Ready, jobs.BackingOff, jobs.GivenUp} {
		q.finishBelow(state, first)
	}
	q.state.Finished.Raise(first)
	q.state.Remains.Drop(first)
	q.swept = max(q.swept, first)
	notWaiting := func(subject string, count int) {
		q.backlog.List(q.lineOf(subject), -count, last)
		q.count(&q.listing, subject, -count)
	}
	for subject, count := range q.state.Remains.Lines() {
		notWaiting(subject, count)
	}
	inHand := map[string]int{} // summed up first: there are far fewer subjects than jobs
	for _, r := range q.state.Out {
		inHand[r.Line]++
	}
	for _, b := range q.state.Back {
		inHand[b.Line]++
	}
	for subject, count := range inHand { // counts only
		notWaiting(subject, count)
	}
	q.waiting, q.listing = q.listing, subjectCounts{}
	q.backlog.Commit(q.state.Finished.Floor(), last, q.state.Begins)
	q.Due(now)
}

// finishBelow finishes the jobs in a state that the stream no longer has.
func (q *Queue) finishBelow(state jobs.State, first uint64) {
	var gone []uint64
	for j := range q.jobs.Ascend(state, 0) {
		if j.Seq >= first {
			break
		}
		if !q.state.Finished.Has(j.Seq) { // a cancelled one only holds its slot
			gone = append(gone, j.Seq)
		}
	}
	for _, seq := range gone {
		q.finish(seq, journal.Purged)
	}
}

// HasListing reports whether a listing was completed under the present definition. Until then nothing may be taken or evicted.
func (q *Queue) HasListing() bool { return q.backlog.Listed() }

// Saw notes the newest message that is known.
func (q *Queue) Saw(at journal.Mark) {
	if at.Seq > q.state.Seen.Seq {
		q.state.Seen = at
	}
}

// Stored notes a new message, behind all others, and the plan that it names for its tenant; "" is none.
func (q *Queue) Stored(subject string, at journal.Mark, plan string) {
	q.Saw(at)
	q.learn(subject, at.Seq, plan)
	if at.Seq <= q.Known() {
		return
	}
	l := q.lineOf(subject)
	before := l.Waiting()
	q.backlog.Stored(l, at.Seq)
	q.count(&q.waiting, subject, l.Waiting()-before)
	s := shareOfLine(l)
	q.census.mark(s.tenant)
	if !s.awake {
		q.refresh(s)
	}
}

// Known returns the newest sequence that the queue knows of.
func (q *Queue) Known() uint64 { return q.backlog.Known() }
