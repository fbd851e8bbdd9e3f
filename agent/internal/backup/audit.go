package backup

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/internal/streamfile"
)

const (
	// seqsPerRecord keeps a record of corrections far below the smallest usual max_payload.
	seqsPerRecord = 1000
	// maxMissedRun bounds a run of missed jobs. A longer one is a jump of the sequences, which needs no correction.
	maxMissedRun = 1 << 20
)

// journalAudit compares the copy of a queue's stream with the copy of its journal.
//
// The stream's copy has jobs that the journal has since finished and removed: a leader would count them as waiting. And it lacks the
// jobs that were finished and removed during the last round, which the journal's copy does not know yet: a leader would miss them.
type journalAudit struct {
	head      wal.Head
	newest    streamfile.Entry // the journal's last record
	state     *journal.State
	undeleted []uint64 // the finished jobs that the journal counts as stored, from next on
	next      uint64   // the sequence behind the latest message that was compared
	// A sequence between these two was given since the round before the last.
	lastPassFrom, last uint64

	ended   []uint64 // missed jobs that the journal has not finished
	removed []uint64 // finished jobs that are not in the copy, and that the journal counts as stored
}

// newJournalAudit replays a journal's copy. It returns nil if there is no journal, or if no leader has vouched for the stream during the backup.
// Then nothing was removed meanwhile, and the next leader compares the two itself.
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

// keep reports whether a message belongs in the backup. Call it for each one, in order.
func (a *journalAudit) keep(e streamfile.Entry) bool {
	a.recordGap(e.Sequence)
	a.next = e.Sequence + 1
	if len(a.undeleted) > 0 && a.undeleted[0] == e.Sequence {
		a.undeleted = a.undeleted[1:]
		return true
	}
	// A message that is newer than all that the journal has seen may have a finished one's sequence, after the server has lost writes.
	return !a.state.Finished.Has(e.Sequence) || e.Timestamp > a.state.Seen.At.UnixNano()
}

// recordGap notes that the copy has no message from next up to a sequence.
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

// records returns the records that recovery needs, followed by the corrections.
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

// appendRecord returns the journal's next record.
func (a *journalAudit) appendRecord(ops []journal.Op) streamfile.Entry {
	e := &a.newest
	e.Sequence++
	record := journal.Record{
		Writing: journal.Writing{By: "backup", N: e.Sequence - a.head.Last},
		Term:    a.head.Term, From: a.head.From, Features: a.head.Features, Stream: a.state.Stream, Ops: ops,
	}
	e.Body = record.Encode(nil)
	e.HeaderSize, e.PayloadSize = 0, int64(len(e.Body))
	return *e
}
