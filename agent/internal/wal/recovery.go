package wal

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
)

// Head is what the last record of a journal tells a candidate. The zero value is that of an empty journal.
type Head struct {
	Last     uint64 // its sequence
	From     uint64 // where recovery begins; 0 is the oldest record
	Term     int64  // 0: nobody has led
	Features journal.Features
	Writing  journal.Writing
}

// ReadHead decodes the last record; data is nil when there is none.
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
	case h.From > seq: // of an earlier stream
		h.From = 0
	}
	return h, nil
}

// Recovery adds up the records of a journal as they are read. It tolerates missing records: a message that the journal has forgotten
// counts as waiting.
type Recovery struct {
	replay *journal.Replayer
	next   uint64
	gap    bool
}

// Recover begins with the record from; 0 is the oldest one.
func Recover(from uint64) *Recovery { return &Recovery{replay: journal.NewReplayer(), next: from} }

// Next returns the sequence to read on from.
func (r *Recovery) Next() uint64 { return r.next }

// Add takes the next record that the journal has.
func (r *Recovery) Add(seq uint64, data []byte) error {
	record, err := journal.Decode(data)
	if err != nil {
		return fmt.Errorf("journal record %d: %w", seq, err)
	}
	if r.next > 0 && seq > r.next { // the missing records may have revoked anything that the earlier ones say
		r.replay, r.gap = journal.NewReplayer(), true
	}
	r.next = seq + 1
	return r.replay.Add(journal.Entry{Seq: seq, Record: record})
}

// Damaged reports whether records are missing that no later snapshot makes up for.
func (r *Recovery) Damaged() bool { return r.gap && !r.replay.HasSnapshot() }

// State ends the recovery.
func (r *Recovery) State() *journal.State {
	s := r.replay.State()
	if r.replay.HasSnapshot() {
		return s
	}
	// A Begin lets the reader skip messages that are running or backing off, so it is safe only if all of those are known.
	clear(s.Begins)
	// An ack without its hand-out has no subject to be counted under. Such messages go before the stream is listed.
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
