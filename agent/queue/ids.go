package queue

import (
	"maps"
	"strings"

	"github.com/fairlead/fairlead/agent/journal"
)

// Holder is a message that was stored under an id.
type Holder struct {
	Seq uint64 `json:"seq"`
	ID  string `json:"id"` // of the tenant and of the message, as in a Replacement
}

// Standing says what has become of a holder's claim to its id.
type Standing struct {
	// Withdrawn is the holder, or the version that replaced it, if that was taken out of the queue: the id is free again. Else it is 0.
	Withdrawn uint64 `json:"withdrawn,omitempty"`
	// Superseded is true if a newer version was published, so that the holder must not run again.
	Superseded bool `json:"superseded,omitempty"`
	// Turn is that of the id's newest version.
	Turn uint64 `json:"turn,omitempty"`
}

// StandingOf returns the standing of a message.
func (q *Queue) StandingOf(h Holder) Standing {
	newest := q.state.Newest[h.ID]
	s := Standing{Turn: newest.Turn, Superseded: newest.Seq > h.Seq || q.state.Stale[h.Seq] || q.state.IDs.Superseded.Has(h.Seq)}
	if last := max(h.Seq, newest.Seq); q.state.IDs.Withdrawn.Has(last) {
		s.Withdrawn = last
	} else if h.Seq <= newest.Freed && q.state.Finished.Has(h.Seq) {
		s.Withdrawn = h.Seq
	}
	return s
}

// Supersede notes that a newer version of a dead letter's message was published.
func (q *Queue) Supersede(seq uint64) {
	if !q.state.IDs.Superseded.Has(seq) {
		q.decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}

// ForgetWithdrawn forgets which messages below a sequence were withdrawn, once JetStream has forgotten their ids.
func (q *Queue) ForgetWithdrawn(below uint64) {
	q.state.IDs.Withdrawn.DropBelow(below)
	maps.DeleteFunc(q.state.Newest, func(_ string, n journal.Newest) bool { return n.Turn == 0 && n.Freed <= below })
}

// WithdrawDelayed frees an id if its newest version is the delayed job with a handle, which will never enter the queue.
func (q *Queue) WithdrawDelayed(id, handle string) {
	if n := q.state.Newest[id]; handle != "" && n.Handle == handle && n.Seq == 0 && n.Freed == 0 && q.Known() > 0 {
		n.Freed = q.Known()
		q.decide(journal.Op{Kind: journal.Replace, Line: id, Newest: &n})
	}
}

// mostFreed keeps a purge of retried dead letters from pushing the versions of other ids out of the journal.
const mostFreed = 1 << 16

// freeOriginal frees the id of a dead letter whose retried copy ends for a reason that withdraws it. An id with versions follows its
// newest version instead.
func (q *Queue) freeOriginal(m *Message, why string) {
	if !m.Retried || m.ID == "" || !journal.Withdraws(why) || q.now.Sub(m.Stored) > q.def.DedupWindow {
		return
	}
	id := m.Line[strings.LastIndexByte(m.Line, '.')+1:] + ":" + m.ID
	if n := q.state.Newest[id]; n.Turn == 0 && n.Freed < m.Seq && len(q.state.Newest) < mostFreed {
		q.decide(journal.Op{Kind: journal.Replace, Line: id, Newest: &journal.Newest{Since: m.Stored, Freed: m.Seq}})
	}
}
