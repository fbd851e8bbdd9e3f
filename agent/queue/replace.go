package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Replacement is a message that is to replace those of its id that wait.
type Replacement struct {
	journal.Newest               // the message; Since is when it was published
	ID             string        `json:"id"`               // of the tenant, and of the message
	Within         time.Duration `json:"within,omitempty"` // the first one is not replaced after so long; 0: always
	// First is an earlier message of the id that was published without this wish; the zero value is none.
	First journal.Newest `json:"first,omitzero"`
}

// Newest returns the newest message of an id that was published to replace others. Since is zero when it does not wait.
func (q *Queue) Newest(id string) journal.Newest {
	n := q.state.Newest[id]
	if !q.pending(&n) {
		n.Since = time.Time{}
	}
	return n
}

// Replace finishes what waits of a message's id, or the message itself when a newer one is known. It is to be called when the message is
// known, once or more. It returns a delayed message that was replaced: that is finished when its time comes, if nobody removes it before.
func (q *Queue) Replace(r *Replacement) (handle string) {
	m, had := r.Newest, q.state.Newest[r.ID]
	m.Freed = 0 // not for a publisher to say
	switch {
	case m.Name() == had.Kept:
		q.stale(&m)
		return ""
	case m.Name() == had.Name():
		if had.Seq == 0 && m.Seq > 0 { // its time has come
			had.Seq, had.Line, had.Freed = m.Seq, m.Line, 0
			q.decide(journal.Op{Kind: journal.Replace, Line: r.ID, Newest: &had})
		}
		return ""
	case m.Turn < had.Turn:
		q.withdraw(&m)
		return ""
	}
	m.Turn, m.Kept = max(m.Turn, had.Turn+1), had.Kept // of two that were published at once, the second one is newer
	for _, old := range []journal.Newest{had, r.First} {
		switch {
		case !q.pending(&old):
			q.stale(&old)
		case r.Within > 0 && r.Since.Sub(old.Since) > r.Within:
			m.Kept = old.Name()
			q.stale(&old)
		default:
			q.withdraw(&old)
			if old.Seq == 0 {
				handle = old.Handle
			}
			if old.Since.Before(m.Since) {
				m.Since = old.Since
			}
		}
	}
	q.decide(journal.Op{Kind: journal.Replace, Line: r.ID, Newest: &m})
	return handle
}

// pending tells whether nobody has had a message yet, or it came back.
func (q *Queue) pending(n *journal.Newest) bool {
	if n.Seq == 0 {
		return n.Handle != ""
	}
	b, back := q.state.Back[n.Seq]
	return q.Waits(n.Seq) || back && b.Final == ""
}

// withdraw finishes a message that waits, now; and one that an app has, when the app does not finish it.
func (q *Queue) withdraw(n *journal.Newest) {
	if n.Seq > 0 && !q.Remove(&Message{Seq: n.Seq, Line: n.Line, ID: "?"}, journal.Replaced) { // it has one, and stays stored as long as that counts
		q.stale(n)
	}
}

// stale sees to it that a message is handed out once at most: after a newer one it would bring back what is out of date.
func (q *Queue) stale(n *journal.Newest) {
	if n.Seq > 0 && !q.state.Finished.Has(n.Seq) && !q.state.Stale[n.Seq] {
		q.decide(journal.Op{Kind: journal.Stale, Seq: n.Seq})
	}
}
