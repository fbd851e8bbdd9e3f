package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// These aliases expose types of the internal package ids to callers outside agent/:
//
//   - A Replacement is a version of a job that replaces the waiting jobs with the same id.
//   - A Holder is a message that was stored under a job id.
//   - A Standing says whether that message still holds the id.
type (
	Replacement = ids.Replacement
	Holder      = ids.Holder
	Standing    = ids.Standing
)

// IDs advances the queue's clock to now, and returns the registry of job ids. The registry's decisions appear in the
// queue's [Effects].
func (q *Queue) IDs(now time.Time) *ids.Registry {
	q.advance(now)
	return q.ids
}

// job converts the message to the form that the id registry uses.
func (m *Message) job() *ids.Job {
	published := m.Stored
	if m.Delayed != "" {
		published = m.Published
	}
	job := delayed.Job{
		Handle: m.Delayed, Line: m.Line, ID: m.ID, Published: published, Due: true,
		Kind: m.Kind, Lock: m.Lock, LockLimit: m.LockLimit,
	}
	return &ids.Job{Job: job, Seq: m.Seq, Retried: m.Retried, Version: m.Replaces}
}

// idHost adapts the Queue to the callback interfaces of the id registry and the table of delayed jobs.
type idHost struct{ *Queue }

func (h idHost) Now() journal.Instant       { return h.wall() }
func (h idHost) Decide(op journal.Op)       { h.decide(op) }
func (h idHost) DedupWindow() time.Duration { return h.def.DedupWindow }

// MaxGone lets both lists together take as much of the journal as long errors may.
func (h idHost) MaxGone() int { return int(min(h.maxExtras()/(2*delayed.GoneBytes), delayed.MaxGone)) }

// Pending reports whether job seq is waiting to start, either in the backlog or for another attempt. An
// interrupted job counts as running.
func (h idHost) Pending(seq uint64) bool {
	b, back := h.state.Back[seq]
	return h.Waits(seq) || back && b.Final == "" && !b.Past.Pause.Protects()
}

func (h idHost) Replace(seq uint64, subject, id string) {
	h.Remove(&Message{Seq: seq, Line: subject, ID: id}, journal.Replaced)
}

// freeID tells the id registry that a retried dead letter has ended without an ack. It does nothing for other messages,
// because for them the journal's Done operation already gives the registry that information.
func (q *Queue) freeID(m *Message, why string) {
	if m.Retried {
		q.ids.Finished(m.job(), why)
	}
}
