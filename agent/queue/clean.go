package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Size is how many messages are stored, finished ones included, as far as is known.
func (q *Queue) Size() int { return q.cleaner.stored() }

// Litter is how many finished messages may stay in the stream among unfinished ones. Once all older ones are finished as well, it costs next
// to nothing to remove them; before, as much as to deliver them.
type Litter struct {
	Some int // are not worth a thought; the next leader can read through five times as many
	Most int // of all
	// NoPurges has all of them deleted one by one: a purge could remove jobs that only another replica has.
	NoPurges bool
}

// threshold returns how many finished messages justify a cleanup beside so many other messages.
func (l Litter) threshold(others int) int { return max(l.Some, min(others/2, 5*l.Some)) }

// Clean decides what to remove from the stream now: everything below the oldest unfinished message, and then what is too much litter: the
// finished messages of a level or a subject that come before its unfinished ones, or up to batch single ones. A message
// with an id stays for the queue's dedup_window, and any message until the scan for sources has passed it, unless all are to go. The
// result is no [journal.Clean] when there is nothing to do; more tells that there is more to do right after it.
func (q *Queue) Clean(now time.Time, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	q.cleaner.ages.observe(now, q.Known())
	if !q.HasListing() {
		return op, false
	}
	q.sources.Flush()
	op, more = q.cleaner.choose(now, all, garbage, batch)
	if op.Kind == journal.Clean {
		q.decide(op)
	}
	return op, more
}

// NeedsAges reports whether finished messages may be kept only because this leader has not seen when they were stored. Answer with
// [Queue.NoteAge].
func (q *Queue) NeedsAges(now time.Time) bool {
	return q.state.Remains.Len() > 0 && !q.cleaner.ages.observedFor(now, q.def.DedupWindow)
}

// NoteAge says that all messages up to a sequence were stored by a time of the leader's clock.
func (q *Queue) NoteAge(stored journal.Mark) { q.cleaner.ages.inherited = stored }

// NoteBegins notes for the next leader where the waiting messages of each class begin, when that has moved by as much as some.
func (q *Queue) NoteBegins(minAdvance int) {
	if !q.HasListing() || q.state.Remains.Len()+len(q.state.Back) <= minAdvance {
		return
	}
	for _, c := range q.backlog.Classes() {
		if begin := q.cleaner.waitingBound(c); begin > q.state.Begins[c.Filter]+uint64(minAdvance) {
			q.decide(journal.Op{Kind: journal.Begin, Seq: begin, Line: c.Filter})
		}
	}
}

// BlocksASubject reports whether finished messages keep a subject of a queue with sources near max_messages_per_key. An agent
// that is refused asks for room, but a source only waits.
func (q *Queue) BlocksASubject() bool {
	limit := q.def.Limits.MaxMessagesPerKey
	if limit <= 0 || len(q.def.Sources) == 0 || !q.HasListing() {
		return false
	}
	subjects := q.state.Remains.Subjects()
	for range maxSurveyedSubjects { // each call starts at another subject
		subject, ok := subjects.Next()
		if !ok {
			break
		}
		if stored := q.state.Remains.On(subject) + q.jobs.StoredOn(subject) + q.freshOn(subject); int64(stored) >= limit-limit/10 {
			return true
		}
	}
	return false
}
