package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Size returns the queue's count of the messages in its stream, including finished messages that are not deleted yet.
func (q *Queue) Size() int { return q.cleaner.stored() }

// Litter sets the limits for garbage: finished messages that are still stored among unfinished ones. Removing a
// finished message costs almost nothing once all older messages are finished too. Before that, it costs about as much
// as delivering the message.
type Litter struct {
	Some int // this many are never worth a cleanup; the next leader can read through five times as many
	Most int // the limit on all finished messages that stay stored
	// NoPurges makes the cleaner delete messages one by one, because a purge could remove jobs that only another
	// replica has.
	NoPurges bool
}

// threshold returns how many finished messages justify a cleanup in a stream that holds the given number of other
// messages.
func (l Litter) threshold(others int) int { return max(l.Some, min(others/2, 5*l.Some)) }

// Clean chooses the next batch of finished messages to remove from the stream, and records the choice for the journal.
// It first chooses everything below the oldest unfinished message. If the remaining garbage exceeds its limits, Clean
// chooses the finished messages at the front of a level or a subject, or up to batch single messages.
//
// A message with an id stays for the queue's dedup_window, and every message stays until the scan for source positions
// has passed it. Set all to remove such messages too. If there is nothing to remove, op.Kind is not [journal.Clean].
// more reports that Clean should be called again as soon as op is carried out.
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

// NeedsAges reports whether finished messages may be staying in the stream only because this leader does not know how
// old they are. The caller should then look up their stored times, and call [Queue.NoteAge].
func (q *Queue) NeedsAges(now time.Time) bool {
	return q.state.Remains.Len() > 0 && !q.cleaner.ages.observedFor(now, q.def.DedupWindow)
}

// NoteAge tells the queue that all messages up to stored.Seq were stored by stored.At, measured on the leader's clock.
func (q *Queue) NoteAge(stored journal.Mark) { q.cleaner.ages.inherited = stored }

// NoteBegins records in the journal where the waiting messages of each level's subject filter begin, so that the next
// leader need not read earlier messages. It records a position only if it has advanced by more than minAdvance. It does
// nothing while at most minAdvance finished and returned messages are stored.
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

// BlocksASubject reports whether a subject that has finished messages is within a tenth of max_messages_per_key, in a
// queue with source streams. The leader has to check this itself: an agent whose publish is refused asks for a cleanup,
// but a source only waits.
func (q *Queue) BlocksASubject() bool {
	limit := q.def.Limits.MaxMessagesPerKey
	if limit <= 0 || len(q.def.Sources) == 0 || !q.HasListing() {
		return false
	}
	subjects := q.state.Remains.Subjects()
	for range maxSurveyedSubjects { // each call starts at a different subject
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
