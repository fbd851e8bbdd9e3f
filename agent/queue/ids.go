package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/agent/journal"
)

// The types of package ids, under the names that callers outside of the agent's folder can import.
type (
	Replacement = ids.Replacement
	Holder      = ids.Holder
	Standing    = ids.Standing
)

// IDs returns the registry of the queue's ids, with its clock set. Its decisions are among the queue's [Effects].
func (q *Queue) IDs(now time.Time) *ids.Registry {
	q.advance(now)
	return q.ids
}

// job describes a message for the registry.
func (m *Message) job() *ids.Job {
	published := m.Stored
	if m.Delayed != "" {
		published = m.Published
	}
	job := delayed.Job{Handle: m.Delayed, Line: m.Line, ID: m.ID, Kind: m.Kind, Lock: m.Lock, LockLimit: m.LockLimit, Published: published, Due: true}
	return &ids.Job{Job: job, Seq: m.Seq, Retried: m.Retried, Version: m.Replaces}
}

// idHost is the queue as its registry and its table of delayed jobs see it.
type idHost struct{ *Queue }

func (h idHost) Now() journal.Instant       { return h.wall() }
func (h idHost) Decide(op journal.Op)       { h.decide(op) }
func (h idHost) DedupWindow() time.Duration { return h.def.DedupWindow }

func (h idHost) Pending(seq uint64) bool {
	b, back := h.state.Back[seq]
	return h.Waits(seq) || back && b.Final == ""
}

func (h idHost) Replace(seq uint64, subject, id string) {
	h.Remove(&Message{Seq: seq, Line: subject, ID: id}, journal.Replaced)
}

// freeID tells the registry of a message that has ended without an ack.
func (q *Queue) freeID(m *Message, why string) {
	if m.Retried {
		q.ids.Finished(m.job(), why)
	}
}
