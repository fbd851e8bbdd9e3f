package wal

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// The upper and lower bound on the bytes that a record may use for its operations and its snapshot part together.
	maxBudget = 512 << 10
	minBudget = 512
	// envelopeBytes is the space reserved for a record's other fields, its headers, and the JSON that JetStream wraps
	// around it.
	envelopeBytes = 2 << 10
	// refusalsBeforeTrim is how many times a full store may refuse a record before the log deletes its older snapshots
	// to free space.
	refusalsBeforeTrim = 16
	// snapshotRetry is how long the log waits before it retries a snapshot that did not fit even into an emptied
	// journal.
	snapshotRetry = 15 * time.Second
	// For lowSpacePeriod after a full store has refused a record, the log takes a snapshot after only
	// lowSpaceSnapshotBytes of records. Otherwise the journal would use all the space that finished jobs free, and
	// leave none for delayed jobs to enter the queue.
	lowSpacePeriod        = 10 * time.Second
	lowSpaceSnapshotBytes = 8 << 10
	// The records between two snapshots may take one part in recordsDivisor of the journal's size limit. JetStream adds
	// about recordOverhead bytes to each.
	recordsDivisor = 8
	recordOverhead = 100
)

// spaceState tracks the size limit of journal records. It also tracks the log's attempts to free space after the server
// has refused a write for lack of space.
type spaceState struct {
	budget     int
	limit      int64     // see Log.SetLimit
	refusals   int       // consecutive refusals by a full store
	refusedAt  time.Time // the time of the latest such refusal
	spill      Ticket    // the position that the Spill in flight will release
	trimmed    uint64    // the records before this sequence were trimmed to free space
	afterTrim  phase     // the phase after the trim in flight: resending or backingOff
	trimFailed bool      // the latest trim has failed
	retryAt    time.Time // when to retry a snapshot that did not fit; zero if the last one did
}

// budgetFor returns how many bytes of content fit into a journal record, given the server's max_payload. It leaves room
// for base64 encoding, because JetStream returns records in base64 when they are read. A response that exceeded
// max_payload would make a leaf node drop its connection.
func budgetFor(maxPayload int) int {
	return min(max(maxPayload/10*7-envelopeBytes, minBudget), maxBudget)
}

// OpBytes returns how many bytes of operations fit into one record, as measured by [journal.Op.Size]. No single
// operation should be larger.
func (l *Log) OpBytes() int { return l.space.budget / 2 }

// partBytes returns the maximum size of the snapshot data in one record. Half of a record is set aside for operations.
// The snapshot data gets only half of the rest, because quoting can double its size.
func (l *Log) partBytes() int { return l.space.budget / 4 }

// SetLimit tells the log the size limit of the journal's stream in bytes, so that it takes its snapshots in time.
func (l *Log) SetLimit(bytes int64) { l.space.limit = bytes }

// StoreFull reports whether the server refused the latest record because its store was full.
func (l *Log) StoreFull() bool { return l.space.refusals > 0 }

// wasRecentlyFull reports whether a full store has refused a record within the last lowSpacePeriod.
func (l *Log) wasRecentlyFull() bool { return l.now.Sub(l.space.refusedAt) < lowSpacePeriod }

// TooSmall reports whether the journal's size limit is too small for a snapshot. The log keeps working, and still
// prevents a second leader from writing. However, the next leader could recover only the latest records.
func (l *Log) TooSmall() bool { return !l.space.retryAt.IsZero() }

// freeSpace handles a record that was refused because it was too large, or because the store or the journal was full.
// Depending on the cause, it deletes finished messages, trims the journal, or reduces the record size.
func (l *Log) freeSpace() {
	switch {
	case l.config.Disabled.Spill:
		l.pause(resending)
	case l.inFlight.Lead:
		l.await(salvaging, Effect{Kind: Salvage})
	case errors.Is(l.failure, ErrNoRoom):
		l.spill()
	case errors.Is(l.failure, ErrAtLimit) && l.space.trimmed < l.last:
		l.trimAtLimit()
	default:
		l.shrinkRecords()
	}
}

// trimAtLimit removes old records from a journal that has reached its size limit. The first call removes the records
// before the latest snapshot. If that is not enough, the next call removes all but the last record. The last record
// must stay, so that JetStream still refuses the writes of a leader that has been replaced.
func (l *Log) trimAtLimit() {
	b := &l.snapshot
	if l.space.trimmed < b.from && !b.lost {
		l.trimForSpace(resending, b.from)
		return
	}
	if !b.lost {
		l.emit(Effect{Kind: Warn, Err: errEmptied})
		b.intervalBytes = max(b.intervalBytes/8, minBudget)
	} else if b.encoder != nil && !l.space.trimFailed {
		l.space.retryAt = l.now.Add(snapshotRetry)
	}
	l.empty(backingOff)
}

// empty removes all records but the last, once the finished jobs are deleted. The log then enters the given phase.
func (l *Log) empty(then phase) {
	l.markSnapshotLost()
	l.space.afterTrim = then
	l.await(emptying, Effect{Kind: DeleteFinished})
}

func (l *Log) handleFinishedDeleted(r Result) {
	if r.Err != nil {
		l.handleTrim(r)
		return
	}
	l.trimForSpace(l.space.afterTrim, l.last)
}

func (l *Log) trimForSpace(then phase, before uint64) {
	l.space.trimmed, l.space.afterTrim = before, then
	l.await(trimming, Effect{Kind: Trim, Seq: before})
}

// handleTrim resumes writing after the log has tried to free space by removing old records. If the removal failed, the
// log tries the same removal again when a write is next refused. It does not remove more records, because the failure
// does not show that the first removal would have been too small.
func (l *Log) handleTrim(r Result) {
	switch l.space.trimFailed = r.Err != nil; {
	case l.space.trimFailed:
		l.space.trimmed = 0
		l.pause(l.space.afterTrim)
	case l.space.afterTrim == resending:
		l.verifyAndSend()
	default:
		l.advance()
	}
}

// shrinkRecords halves the size limit of future records, and abandons the record and the snapshot that are being
// written. It also forgets the earlier attempts to free space, so that old records are removed again if another write
// is refused.
func (l *Log) shrinkRecords() {
	l.space.budget = max(l.space.budget/2, minBudget)
	l.space.trimmed = 0
	l.abandonSnapshot()
	l.pause(backingOff)
}

// handleSalvage removes old journal records to make space for the first record of an agent that wants to become leader.
// It runs after that agent has recovered the state from those records. The new record is sent right after the removal,
// because publishers compete for the freed space.
func (l *Log) handleSalvage() {
	switch {
	case l.space.trimmed < l.snapshot.from:
		l.trimForSpace(resending, l.snapshot.from)
	case errors.Is(l.failure, ErrAtLimit) && l.space.trimmed < l.last:
		l.empty(resending)
	default:
		l.pause(resending)
	}
}

// spill keeps the queue working after the server has refused a journal write because its store is full. It asks the
// log's caller to delete the messages of finished jobs. After that deletion, the pending operations are allowed to take
// effect without being stored.
//
// This agent is still the leader, because a refusal for lack of space shows that the record's position in the journal
// was right. The deletion covers all pending operations, even those that did not fit into the refused record, because
// any of them could free the needed space.
func (l *Log) spill() {
	l.space.refusals++
	l.space.refusedAt = l.now
	if b := &l.snapshot; l.space.refusals%refusalsBeforeTrim == 0 && len(b.kept) > 1 { // the journal itself may be what fills the store
		b.kept = b.kept[len(b.kept)-1:]
		l.emit(Effect{Kind: Trim, Seq: b.from})
	}
	var finished []uint64
	for i := int(l.released - l.stored); i < len(l.pending); i++ {
		if op := &l.pending[i]; op.Kind == journal.Done {
			finished = append(finished, op.Seq)
		}
	}
	l.space.spill = l.Added()
	l.await(spilling, Effect{Kind: Spill, Seqs: finished})
}

// handleSpill continues after the messages of finished jobs were deleted to free space in a full store. It lets the
// pending operations take effect, and schedules another attempt to store them.
func (l *Log) handleSpill(r Result) {
	if r.Err != nil {
		l.pause(resending)
		return
	}
	l.released = l.space.spill
	l.abandonSnapshot()
	if len(l.pending) == 0 {
		l.Force() // only a write can detect that there is space again
	}
	l.pause(backingOff)
	l.emit(Effect{Kind: Advance})
}
