package wal

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Unwritten holds the operations that a leader could not store before its term ended, although a full store had let some
// of them take effect. If no other leader has written since, the next one continues with them as if they had been stored.
type Unwritten struct {
	Record []byte `json:"record"` // an encoded record with the operations
	// Confirmed is the journal's last record, as far as the leader knew. Sent is the record that may have followed it, with
	// the first SentOps of the operations.
	Confirmed Position `json:"confirmed"`
	Sent      Position `json:"sent"`
	SentOps   int      `json:"sent_ops"`
}

// Position identifies a journal record. Its sequence alone would not, because a journal can lose its last records.
type Position struct {
	Seq  uint64 `json:"seq"`
	Term int64  `json:"term"`
	journal.Writing
}

// Unwritten returns the log's pending operations, or nil if none of them has taken effect.
func (l *Log) Unwritten() *Unwritten {
	if max(l.released, l.inheritedUpTo) <= l.stored {
		return nil
	}
	f := &l.inFlight
	u := &Unwritten{Confirmed: Position{l.last, l.author.term, l.author.Writing}, Sent: Position{l.last + 1, f.Term, f.Writing}, SentOps: len(f.Ops)}
	var r journal.Record
	if l.state != nil {
		r.Seen, r.Stream, r.Sharing = l.state.Seen, l.state.Stream, l.state.Sharing
	} else {
		r = *l.inherited
	}
	r.Ops = slices.DeleteFunc(slices.Clone(l.pending), func(op journal.Op) bool { return op.Kind == 0 })
	u.Record = r.Encode(nil)
	return u
}

// Inherit makes the operations of u the first that a new log writes. It does nothing if u is nil, or if it does not
// continue the journal. Call it before [Log.Lead].
func (l *Log) Inherit(u *Unwritten) {
	if u == nil {
		return
	}
	r, err := journal.Decode(u.Record)
	switch head := (Position{l.last, l.author.term, l.author.Writing}); {
	case err != nil:
		return
	case head == u.Confirmed:
	case head == u.Sent && u.SentOps <= len(r.Ops):
		r.Ops = r.Ops[u.SentOps:]
	default:
		return
	}
	l.Add(r.Ops...)
	l.inherited, l.inheritedUpTo = r, l.Added()
}

// Inherited returns the record that [Log.Inherit] has accepted, or nil. A recovery must apply it after the stored records.
func (l *Log) Inherited() *journal.Record { return l.inherited }

// AddUnwritten replays the result of [Log.Inherited], which may be nil.
func (r *Recovery) AddUnwritten(record *journal.Record) {
	if record != nil {
		_ = r.replay.Add(journal.Entry{Seq: r.next, Record: record}) // only the part of a snapshot can be invalid
	}
}
