package wal

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// The bounds of a record's operations and part together, in bytes.
	maxBudget = 512 << 10
	minBudget = 512
	// envelopeBytes covers the other fields of a record, its headers, and the JSON that JetStream wraps it in.
	envelopeBytes = 2 << 10
	// refusalsBeforeTrim is how often a full store refuses a record before the snapshots in reserve are given up.
	refusalsBeforeTrim = 16
	// snapshotRetry is the pause after a snapshot has not fitted into an emptied journal.
	snapshotRetry = 15 * time.Second
	// For lowSpacePeriod after a full store has refused a record, lowSpaceSnapshotBytes of records call for a snapshot. Otherwise the journal would take
	// all the room that finished jobs free, and leave none for delayed jobs to enter the queue.
	lowSpacePeriod        = 10 * time.Second
	lowSpaceSnapshotBytes = 8 << 10
)

// spaceState is what a log has learnt about the space that it has.
type spaceState struct {
	budget     int
	refusals   int       // by a full store, in a row
	refusedAt  time.Time // when the latest of those was
	spill      Ticket    // the operations that the Spill under way releases
	trimmed    uint64    // the records before it were given up for room
	afterTrim  phase     // what follows the trim under way: resending or resting
	trimFailed bool      // the latest trim has failed
	retryAt    time.Time // of a snapshot that did not fit; zero when the last one did
}

// budgetFor leaves room for base64, in which JetStream returns records: a leaf node drops its link over an answer beyond max_payload.
func budgetFor(maxPayload int) int {
	return min(max(maxPayload/10*7-envelopeBytes, minBudget), maxBudget)
}

// OpBytes returns the room for operations in one record, by [journal.Op.Size]. No single operation should be larger.
func (l *Log) OpBytes() int { return l.space.budget / 2 }

// partBytes is half of the rest, because quoting can double a part.
func (l *Log) partBytes() int { return l.space.budget / 4 }

// StoreFull reports whether the server had no room for the latest record.
func (l *Log) StoreFull() bool { return l.space.refusals > 0 }

// wasRecentlyFull reports whether the store was full a moment ago.
func (l *Log) wasRecentlyFull() bool { return l.now.Sub(l.space.refusedAt) < lowSpacePeriod }

// TooSmall reports whether the journal's limit is below the size of a snapshot. The log goes on, and its fence holds, but a successor
// could recover only the latest records.
func (l *Log) TooSmall() bool { return !l.space.retryAt.IsZero() }

// freeSpace handles a record that was refused for its size.
func (l *Log) freeSpace() {
	switch {
	case l.config.Broken.Spill:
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

// trimAtLimit trims a journal that is at its limit: first what precedes the latest snapshot, then everything but the fence.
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
	l.markSnapshotLost()
	l.trimForSpace(backingOff, l.last)
}

func (l *Log) trimForSpace(then phase, before uint64) {
	l.space.trimmed, l.space.afterTrim = before, then
	l.await(trimming, Effect{Kind: Trim, Seq: before})
}

// handleTrim goes on after a trim for room. One that failed is repeated at the next refusal: it does not show that more has to go.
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

// shrinkRecords makes smaller records from now on. The next refusal trims again.
func (l *Log) shrinkRecords() {
	l.space.budget = max(l.space.budget/2, minBudget)
	l.space.trimmed = 0
	l.abandonSnapshot()
	l.pause(backingOff)
}

// handleSalvage makes room for a candidate's first record, and sends that at once: publishers want the room as well.
func (l *Log) handleSalvage() {
	switch {
	case l.space.trimmed < l.snapshot.from:
		l.trimForSpace(resending, l.snapshot.from)
	case errors.Is(l.failure, ErrAtLimit) && l.space.trimmed < l.last:
		l.markSnapshotLost()
		l.trimForSpace(resending, l.last)
	default:
		l.pause(resending)
	}
}

// spill handles a full store. The record's place was right, so this agent still leads. It spills all pending operations, also those
// beyond the record: any of them may be the one that makes room.
func (l *Log) spill() {
	l.space.refusals++
	l.space.refusedAt = l.now
	if b := &l.snapshot; l.space.refusals%refusalsBeforeTrim == 0 && len(b.kept) > 1 { // the journal itself may fill the store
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

func (l *Log) handleSpill(r Result) {
	if r.Err != nil {
		l.pause(resending)
		return
	}
	l.released = l.space.spill
	l.abandonSnapshot()
	if len(l.pending) == 0 {
		l.Force() // only a record finds out that there is room again
	}
	l.pause(backingOff)
	l.emit(Effect{Kind: Advance})
}
