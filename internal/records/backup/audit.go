package backup

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
)

const (
	// seqsPerRecord limits the sequences in one correcting journal record. It keeps the record far below the smallest
	// usual max_payload.
	seqsPerRecord = 1000
	// maxMissedRun is the longest gap that is treated as missed jobs. A longer gap is a jump in the stream's sequences,
	// and needs no correction.
	maxMissedRun = 1 << 20
)

// journalAudit makes the backup of a queue's jobs agree with the backup of its journal, the log of the leader's
// decisions. It compares the two copies, and computes the corrections.
//
// The copies are made at different times, so they can differ in two ways:
//
//   - The queue's copy has jobs that were later finished and removed. After a restore, a leader would count them as
//     waiting.
//   - The queue's copy lacks jobs that were finished and removed in the last round of copying, after the journal was
//     copied. After a restore, a leader would report them as lost.
type journalAudit struct {
	head      wal.Head
	newest    streamfile.Entry // the journal's last record
	state     *journal.State
	undeleted []uint64 // finished jobs that the journal counts as stored, from next on
	next      uint64   // the sequence after the last message that was compared
	// The last round covered the sequences after lastPassFrom, up to and including last.
	lastPassFrom, last uint64

	ended   []uint64 // missed jobs that the journal has not finished
	removed []uint64 // finished jobs that are not in the copy, and that the journal counts as stored
}

// newJournalAudit prepares to compare the copy of a queue's journal (records) with the copy of the queue's stream
// (queue), by replaying the journal.
//
// It returns nil if there is no journal, or if the journal is damaged or belongs to another stream. It also returns nil
// if no leader wrote to the journal during the backup. No job was removed in that case, and the queue's next leader
// compares the two itself.
func newJournalAudit(ctx context.Context, f folder, records, queue *copier) (*journalAudit, error) {
	if records == nil || records.newest.Sequence <= records.State.LastSeq {
		return nil, nil
	}
	head, err := wal.ReadHead(records.newest.Sequence, records.newest.Payload())
	if err != nil {
		return nil, err
	}
	recovery := wal.Recover(head.From)
	err = records.rawEntries(ctx, f)(func(e streamfile.Entry) error {
		if e.Sequence < head.From {
			return nil
		}
		return recovery.Add(e.Sequence, e.Payload())
	})
	if err != nil {
		return nil, err
	}
	a := &journalAudit{head: head, newest: records.newest, state: recovery.State(), lastPassFrom: queue.passFrom, last: queue.position}
	if known := a.state.Stream; recovery.Damaged() || known != nil && known.Origin != queue.Config.FirstSeq {
		return nil, nil
	}
	for seq := range a.state.Remains.All() {
		a.undeleted = append(a.undeleted, seq)
	}
	return a, nil
}

// keep reports whether the queue's message e belongs in the backup. Call it for every message, in order of sequence.
func (a *journalAudit) keep(e streamfile.Entry) bool {
	a.recordGap(e.Sequence)
	a.next = e.Sequence + 1
	if len(a.undeleted) > 0 && a.undeleted[0] == e.Sequence {
		a.undeleted = a.undeleted[1:]
		return true
	}
	// If the server has lost writes, a new message may reuse a finished job's sequence. So keep a message that is newer
	// than the newest one that the journal has seen.
	return !a.state.Finished.Has(e.Sequence) || e.Timestamp > a.state.Seen.At.UnixNano()
}

// recordGap handles a range of sequences for which the queue's copy has no messages, from a.next up to but excluding
// seq. It collects the journal corrections that mark the jobs in that range as finished or removed.
func (a *journalAudit) recordGap(seq uint64) {
	for len(a.undeleted) > 0 && a.undeleted[0] < seq {
		a.removed, a.undeleted = append(a.removed, a.undeleted[0]), a.undeleted[1:]
	}
	from := max(a.next, a.lastPassFrom+1)
	if from >= seq || seq-from > maxMissedRun {
		return
	}
	for ; from < seq; from++ {
		if !a.state.Finished.Has(from) {
			a.ended = append(a.ended, from)
		}
	}
}

// records returns the contents of the journal's backup file. These are the copied records that a leader needs to
// recover the queue's state, followed by new records that hold the audit's corrections.
func (a *journalAudit) records(raw streamfile.Entries) streamfile.Entries {
	a.recordGap(a.last + 1)
	return func(visit func(streamfile.Entry) error) error {
		if err := filter(raw, func(e streamfile.Entry) bool { return e.Sequence >= a.head.From })(visit); err != nil {
			return err
		}
		for seqs := range slices.Chunk(a.ended, seqsPerRecord) {
			var ops []journal.Op
			for _, seq := range seqs {
				ops = append(ops, journal.Op{Kind: journal.Done, Seq: seq, Why: journal.Acked})
			}
			if err := visit(a.appendRecord(append(ops, journal.Op{Kind: journal.Clean, Seqs: seqs}))); err != nil {
				return err
			}
		}
		for seqs := range slices.Chunk(a.removed, seqsPerRecord) {
			if err := visit(a.appendRecord([]journal.Op{{Kind: journal.Clean, Seqs: seqs}})); err != nil {
				return err
			}
		}
		return nil
	}
}

// appendRecord returns a new journal record that contains ops, and advances the journal's last sequence.
func (a *journalAudit) appendRecord(ops []journal.Op) streamfile.Entry {
	e := &a.newest
	e.Sequence++
	record := journal.Record{
		By: wal.BackupAuthor, N: e.Sequence - a.head.Last,
		Term: a.head.Term, From: a.head.From, Features: a.head.Features, Stream: a.state.Stream, Ops: ops,
	}
	e.Body = record.Encode(nil)
	e.HeaderSize, e.PayloadSize = 0, int64(len(e.Body))
	return *e
}
