package wal

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Head summarizes a journal's last record for an agent that wants to become leader. The zero value describes an empty
// journal.
type Head struct {
	Last     uint64 // the record's sequence
	From     uint64 // the record at which recovery starts; 0 means the oldest record
	Term     int64  // 0 if the queue has never had a leader
	Features journal.Features
	Writing  journal.Writing
}

// ReadHead decodes the journal's last record, which has the sequence seq. If the journal is empty, data is nil and the
// result is the zero Head.
func ReadHead(seq uint64, data []byte) (Head, error) {
	if data == nil {
		return Head{}, nil
	}
	r, err := journal.Decode(data)
	if err != nil {
		return Head{}, fmt.Errorf("journal record %d: %w", seq, err)
	}
	h := Head{Last: seq, From: r.From, Term: r.Term, Features: r.Features, Writing: r.Writing}
	switch p := r.Part; {
	case p != nil && p.Of == 1:
		h.From = seq
	case p != nil && p.Number == p.Of:
		h.From = p.First
	case h.From > seq: // From refers to an earlier stream
		h.From = 0
	}
	return h, nil
}

// BackupAuthor is the [journal.Writing.By] of the records that a backup adds to a journal.
const BackupAuthor = "backup"

// Recovery rebuilds a queue's state by replaying the journal's records as they are read. It tolerates missing records:
// a job that the journal has forgotten counts as waiting.
type Recovery struct {
	replay *journal.Replayer
	next   uint64
	gap    bool
	// lastOps holds the operations of LastRecord, and lastSeq is its sequence.
	lastOps []journal.Op
	lastSeq uint64
}

// Recover returns a Recovery that starts at the journal record with the given sequence. A sequence of 0 means the
// oldest record.
func Recover(from uint64) *Recovery { return &Recovery{replay: journal.NewReplayer(), next: from} }

// Next returns the sequence from which the caller should continue to read the journal.
func (r *Recovery) Next() uint64 { return r.next }

// Add decodes and replays the next stored record. If records are missing before it, Add first discards the state that
// was replayed so far.
func (r *Recovery) Add(seq uint64, data []byte) error {
	record, err := journal.Decode(data)
	if err != nil {
		return fmt.Errorf("journal record %d: %w", seq, err)
	}
	// The missing records may have reversed anything that the earlier records say.
	if r.next > 0 && seq > r.next {
		r.replay, r.gap = journal.NewReplayer(), true
	}
	r.next = seq + 1
	if !record.Lead && record.By != BackupAuthor {
		r.lastOps, r.lastSeq = record.Ops, seq
	}
	return r.replay.Add(journal.Entry{Seq: seq, Record: record})
}

// LastRecord returns the sequence of the latest record so far in which a leader has stored decisions. The first record of
// a term has none.
func (r *Recovery) LastRecord() uint64 { return r.lastSeq }

// LastAcked returns the operations with which [Recovery.LastRecord] has acked jobs.
func (r *Recovery) LastAcked() (acks []journal.Op) {
	for i := range r.lastOps {
		if op := &r.lastOps[i]; op.Kind == journal.Done && op.Why == journal.Acked {
			acks = append(acks, *op)
		}
	}
	return acks
}

// Damaged reports whether the journal is missing records, and has no later snapshot that replaces them.
func (r *Recovery) Damaged() bool { return r.gap && !r.replay.HasSnapshot() }

// State ends the recovery and returns the rebuilt state. If the replayed records included no snapshot, earlier records
// might be missing. State then first corrects the parts of the state that are valid only if every record was replayed.
func (r *Recovery) State() *journal.State {
	s := r.replay.State()
	if r.replay.HasSnapshot() {
		return s
	}
	// An entry of Begins lets the reader skip jobs that are running or backing off, so it is safe only if all those
	// jobs are known.
	clear(s.Begins)
	// A finished job whose delivery record is missing has no subject to be counted under. Such messages are deleted
	// before the stream is listed.
	clean := journal.Op{Kind: journal.Clean, Seq: s.Cleaning.Seq, Line: s.Cleaning.Line, Seqs: slices.Clone(s.Cleaning.Seqs)}
	for seq, m := range s.Remains.All() {
		if m.Line == "" {
			clean.Seqs = append(clean.Seqs, seq)
		}
	}
	if len(clean.Seqs) > len(s.Cleaning.Seqs) {
		s.Apply(&clean)
	}
	return s
}
