package queue

import "github.com/fairlead/fairlead/agent/journal"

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
func (q *Queue) ForgetWithdrawn(below uint64) { q.state.IDs.Withdrawn.DropBelow(below) }
