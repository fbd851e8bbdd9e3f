package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Size returns the queue's count of the messages in its stream, including finished messages that are not deleted yet.
func (q *Queue) Size() int { return q.cleaner.stored() }

// Litter sets the limits for garbage, which means finished messages that are still stored among unfinished ones. Some
// garbage is tolerated because it is expensive to remove: deleting one such message costs about as much as delivering
// it. Once all older messages are finished too, removing it costs almost nothing.
type Litter struct {
	Some int // this many are never worth a cleanup; the next leader can read through five times as many
	Most int // the limit on all finished messages that stay stored
	// NoPurges makes the cleaner delete messages one by one, because a purge could remove jobs that only another
	// replica has.
	NoPurges bool
}

// threshold returns how many finished messages must accumulate before a cleanup is worth its cost. The argument is the
// number of other messages in the stream.
func (l Litter) threshold(others int) int { return max(l.Some, min(others/2, 5*l.Some)) }

// Clean chooses the next batch of finished messages to remove from the stream, and records the choice for the journal.
// It first chooses all messages before the oldest unfinished one. If the remaining finished messages exceed the limits
// in garbage, it chooses those at the front of a priority level or of a subject. Failing that, it chooses individual
// messages, and the batch argument limits their number.
//
// Some finished messages stay, unless the "all" argument is true:
//
//   - A message with an id stays for the queue's dedup_window.
//   - Any message stays until the scan for duplicates from source streams has passed it.
//   - A message that a tenant's erasure is going to overwrite on disk stays until that erasure removes it.
//
// If there is nothing to remove, op.Kind is not [journal.Clean]. If the "more" result is true, call Clean again as soon
// as op has been carried out.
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

// NoteDeleted tells the queue that finished messages are being deleted without a journal record, because the store is
// full. [Queue.Clean] then records their removal. Otherwise the next listing would subtract them from the waiting jobs.
func (q *Queue) NoteDeleted(seqs []uint64) {
	for _, seq := range seqs {
		if !q.cleaner.deleted.Has(seq) {
			q.cleaner.deleted.Add(seq)
		}
	}
}

// NeedsAges reports whether the caller should look up the stored times of old messages, and pass the result to
// [Queue.NoteAge]. That is needed if finished messages might be staying in the stream only because this leader does not
// know how old they are.
func (q *Queue) NeedsAges(now time.Time) bool {
	return q.state.Remains.Len() > 0 && !q.cleaner.ages.observedFor(now, q.def.DedupWindow)
}

// NoteAge tells the queue that all messages up to stored.Seq were stored by stored.At, measured on the leader's clock.
func (q *Queue) NoteAge(stored journal.Mark) { q.cleaner.ages.inherited = stored }

// NoteBegins records in the journal where the waiting messages begin in the stream, so that the next leader can skip
// the earlier messages. It records one position for each priority level's subject filter, such as "p0.>".
//
// A position is recorded only if it has advanced by more than minAdvance. NoteBegins does nothing unless the stream
// holds more than minAdvance messages of finished or requeued jobs.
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

// BlocksASubject reports whether finished messages might soon keep a source stream from adding messages to a subject.
// It returns true if the queue has source streams, and a subject with finished messages has reached 90% of
// max_messages_per_key.
//
// An agent asks for a cleanup when its publish is refused, but a source stream only waits. The leader therefore has to
// check this itself.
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
