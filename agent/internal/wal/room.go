package wal

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// The bounds of a record's operations and part together, in bytes.
	largestBudget  = 512 << 10
	smallestBudget = 512
	// envelope covers the other fields of a record, its headers, and the JSON that JetStream wraps it in.
	envelope = 2 << 10
	// reserveAfter is how often a full store refuses a record before the snapshots in reserve are given up.
	reserveAfter = 16
	// snapshotRetry is the pause after a snapshot has not fitted into an emptied journal.
	snapshotRetry = 15 * time.Second
	// For scarceFor after a full store has refused a record, scarceBytes of records call for a snapshot. Otherwise the journal would take
	// all the room that finished jobs free, and leave none for delayed jobs to enter the queue.
	scarceFor   = 10 * time.Second
	scarceBytes = 8 << 10
)

// room is what a log has learnt about the space that it has.
type room struct {
	budget    int
	refusals  int       // by a full store, in a row
	refused   time.Time // when the latest of those was
	spill     Ticket    // the operations that the Spill under way releases
	trimmed   uint64    // the records before it were given up for room
	then      phase     // what follows the trim under way: resending or resting
	untrimmed bool      // the latest trim has failed
	retry     time.Time // of a snapshot that did not fit; zero when the last one did
}

// budgetFor leaves room for base64, in which JetStream returns records: a leaf node drops its link over an answer beyond max_payload.
func budgetFor(maxPayload int) int {
	return min(max(maxPayload/10*7-envelope, smallestBudget), largestBudget)
}

// OpBytes returns the room for operations in one record, by [journal.Op.Size]. No single operation should be larger.
func (l *Log) OpBytes() int { return l.room.budget / 2 }

// partBytes is half of the rest, because quoting can double a part.
func (l *Log) partBytes() int { return l.room.budget / 4 }

// StoreFull reports whether the server had no room for the latest record.
func (l *Log) StoreFull() bool { return l.room.refusals > 0 }

// scarce reports whether the store was full a moment ago.
func (l *Log) scarce() bool { return l.now.Sub(l.room.refused) < scarceFor }

// TooSmall reports whether the journal's limit is below the size of a snapshot. The log goes on, and its fence holds, but a successor
// could recover only the latest records.
func (l *Log) TooSmall() bool { return !l.room.retry.IsZero() }

// makeRoom handles a record that was refused for its size.
func (l *Log) makeRoom() {
	switch {
	case l.config.Broken.Spill:
		l.pause(resending)
	case l.flight.Lead:
		l.await(salvaging, Effect{Kind: Salvage})
	case errors.Is(l.failure, ErrNoRoom):
		l.spill()
	case errors.Is(l.failure, ErrAtLimit) && l.room.trimmed < l.last:
		l.shorten()
	default:
		l.shrink()
	}
}

// shorten trims a journal that is at its limit: first what precedes the latest snapshot, then everything but the fence.
func (l *Log) shorten() {
	b := &l.base
	if l.room.trimmed < b.from && !b.lost {
		l.trimFor(resending, b.from)
		return
	}
	if !b.lost {
		l.emit(Effect{Kind: Warn, Err: errEmptied})
		b.every = max(b.every/8, smallestBudget)
	} else if b.encoder != nil && !l.room.untrimmed {
		l.room.retry = l.now.Add(snapshotRetry)
	}
	l.loseBase()
	l.trimFor(resting, l.last)
}

func (l *Log) trimFor(then phase, before uint64) {
	l.room.trimmed, l.room.then = before, then
	l.await(trimming, Effect{Kind: Trim, Seq: before})
}

// trimmedFor goes on after a trim for room. One that failed is repeated at the next refusal: it does not show that more has to go.
func (l *Log) trimmedFor(r Result) {
	switch l.room.untrimmed = r.Err != nil; {
	case l.room.untrimmed:
		l.room.trimmed = 0
		l.pause(l.room.then)
	case l.room.then == resending:
		l.verify()
	default:
		l.advance()
	}
}

// shrink makes smaller records from now on. The next refusal trims again.
func (l *Log) shrink() {
	l.room.budget = max(l.room.budget/2, smallestBudget)
	l.room.trimmed = 0
	l.abandonSnapshot()
	l.pause(resting)
}

// salvaged makes room for a candidate's first record, and sends that at once: publishers want the room as well.
func (l *Log) salvaged() {
	switch {
	case l.room.trimmed < l.base.from:
		l.trimFor(resending, l.base.from)
	case errors.Is(l.failure, ErrAtLimit) && l.room.trimmed < l.last:
		l.loseBase()
		l.trimFor(resending, l.last)
	default:
		l.pause(resending)
	}
}

// spill handles a full store. The record's place was right, so this agent still leads. It spills all pending operations, also those
// beyond the record: any of them may be the one that makes room.
func (l *Log) spill() {
	l.room.refusals++
	l.room.refused = l.now
	if b := &l.base; l.room.refusals%reserveAfter == 0 && len(b.kept) > 1 { // the journal itself may fill the store
		b.kept = b.kept[len(b.kept)-1:]
		l.emit(Effect{Kind: Trim, Seq: b.from})
	}
	var finished []uint64
	for i := int(l.released - l.stored); i < len(l.pending); i++ {
		if op := &l.pending[i]; op.Kind == journal.Done {
			finished = append(finished, op.Seq)
		}
	}
	l.room.spill = l.Added()
	l.await(spilling, Effect{Kind: Spill, Seqs: finished})
}

func (l *Log) spilled(r Result) {
	if r.Err != nil {
		l.pause(resending)
		return
	}
	l.released = l.room.spill
	l.abandonSnapshot()
	if len(l.pending) == 0 {
		l.Force() // only a record finds out that there is room again
	}
	l.pause(resting)
	l.emit(Effect{Kind: Advance})
}
