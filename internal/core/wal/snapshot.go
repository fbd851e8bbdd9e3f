package wal

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// maxRecoveryRecords is the number of records after which a snapshot is due, provided that those records are at
	// least as large in total as the previous snapshot. It limits how much a new leader must read, during which no job
	// is delivered.
	maxRecoveryRecords = 1000
	// AnchorBytes limits the size of a snapshot's first part, because the leader reads that record repeatedly; see
	// [Log.Anchor].
	AnchorBytes = 2 << 10
	// scrubID is the effect ID of the trim that [Log.Scrub] requests. No phase waits for its result, so writes continue
	// during the trim.
	scrubID = math.MaxUint64
)

// snapshotState tracks the latest complete snapshot, at which recovery starts, and the progress of the next snapshot.
type snapshotState struct {
	from uint64         // the first record of the latest complete snapshot
	lost bool           // the journal no longer has that snapshot
	size int            // the snapshot's size in bytes
	kept []keptSnapshot // the complete snapshots of this term, the oldest first

	bytesSince    int // the bytes of records written since the snapshot
	recordsSince  int // the number of records written since the snapshot
	intervalBytes int // the bytes of records after which the next snapshot is due
	wanted        bool
	final         bool // the term is ending
	scrubNext     bool // the next snapshot triggers a scrub; see Log.Scrub
	scrubCurrent  bool // the snapshot being written triggers a scrub

	scrubFailed bool // a scrub's trim has failed, and no record was stored since

	encoder *journal.Encoder // encodes the snapshot being written; nil if there is none
	parts   int              // how many of its parts are stored
	first   uint64           // the record of its first part
}

// keptSnapshot describes a complete snapshot that is still in the journal.
type keptSnapshot struct {
	first  uint64
	at     time.Time
	scrubs bool // all earlier records must be removed, including spare snapshots
}

// RequestSnapshot asks the log to write a snapshot as soon as it can.
func (l *Log) RequestSnapshot() { l.snapshot.wanted = true }

// Scrub requests that all journal records written so far be removed. The log first writes a new snapshot to replace
// them. It then waits for twice [Config.Sync], so that the snapshot is certainly on the server's disk. After that wait,
// the next call of [Log.TrimScrubbed] removes the records.
func (l *Log) Scrub() { l.snapshot.wanted, l.snapshot.scrubNext = true, true }

// TrimScrubbed trims the records that [Log.Scrub] asked to remove, once the snapshot that replaces them is certainly on the
// server's disk.
func (l *Log) TrimScrubbed(now time.Time) {
	b := &l.snapshot
	for i, s := range slices.Backward(b.kept) {
		if s.scrubs && now.Sub(s.at) > 2*l.config.Sync {
			b.kept = b.kept[i:]
			b.kept[0].scrubs = false
			l.emit(Effect{Kind: Trim, ID: scrubID, Seq: s.first})
			return
		}
	}
}

// handleScrub processes the result of removing the records that [Log.Scrub] asked to remove. If the removal failed, it
// forces a write before the removal is retried.
//
// That write proves that the journal is still the same stream. If the stream had been replaced by an older one,
// removing the records below the same sequence would empty it.
func (l *Log) handleScrub(r Result) {
	if r.Err != nil {
		l.snapshot.scrubFailed = true
		l.Force()
	}
}

// Seal makes the log write a last record for this leader's term. The record contains a complete snapshot if one fits,
// so that the next leader has little to replay.
func (l *Log) Seal() {
	l.snapshot.wanted, l.snapshot.final = true, true
	l.Force()
}

func (l *Log) maySnapshot() bool { return !l.StoreFull() && !l.now.Before(l.space.retryAt) }

// isSnapshotDue reports whether a snapshot was requested, or the records since the last one have outgrown it. In a
// journal with a size limit, they must also leave room for the next one.
func (l *Log) isSnapshotDue() bool {
	b := &l.snapshot
	isLong := b.bytesSince >= b.intervalBytes || b.recordsSince >= maxRecoveryRecords || l.wasRecentlyFull() && b.bytesSince >= lowSpaceSnapshotBytes
	isCrowded := l.space.limit > 0 && int64(b.bytesSince+b.recordsSince*recordOverhead) >= l.space.limit/recordsDivisor
	return b.wanted || isCrowded || isLong && b.bytesSince >= b.size
}

// nextPart returns the part of a snapshot to include in the record that is being built, or nil if there is none. It
// starts a new snapshot if one is due.
//
// A snapshot starts only in a record that includes all pending operations. The snapshot is taken from the state in
// memory, which already reflects those operations, so they must not appear in later records.
func (l *Log) nextPart() *journal.Part {
	b, size := &l.snapshot, l.partBytes()
	if b.encoder == nil {
		if !l.isSnapshotDue() || l.inFlight.upTo < l.Added() || !l.maySnapshot() {
			return nil
		}
		b.encoder, b.wanted = l.state.Snapshot(), false
		b.scrubCurrent, b.scrubNext = b.scrubCurrent || b.scrubNext, false
		b.parts, b.first, b.size, b.bytesSince, b.recordsSince = 0, 0, 0, 0, 0
		// Keep the first part small, except in a final or a repair snapshot, where one record is better than two.
		if !b.final && !b.lost {
			size = min(size, AnchorBytes)
		}
	}
	data, last := b.encoder.Next(size)
	b.size += len(data)
	p := &journal.Part{Number: b.parts + 1, Of: b.parts + 2, First: b.first, Data: data}
	if last {
		p.Of = p.Number
	}
	return p
}

// trackSnapshotProgress updates the snapshot counters after a record was stored. If the record completes a snapshot,
// recovery starts there from now on, and older records are trimmed.
func (l *Log) trackSnapshotProgress() {
	b, p := &l.snapshot, l.inFlight.Part
	if b.scrubFailed && len(b.kept) > 0 { // no kept snapshot is older than the scrub's snapshot
		b.kept[0].scrubs, b.scrubFailed = true, false
	}
	if p == nil {
		b.bytesSince += len(l.inFlight.text)
		b.recordsSince++
		return
	}
	b.parts++
	if p.Number == 1 {
		b.first = l.last
	}
	if p.Number < p.Of {
		return
	}
	b.from, b.lost, b.encoder = b.first, false, nil
	l.space.retryAt = time.Time{}
	if !b.wanted { // otherwise the features may have changed during this snapshot
		l.retired = nil
	}
	if p.Of > 1 {
		l.Force() // the From of this record points a new leader at the snapshot
	}
	l.trim()
}

// trim removes the journal records that no recovery needs. It keeps the newest snapshot that is certainly on the
// server's disk. It also keeps the previous snapshot, purely to reserve space. If the store is full, an agent that
// wants to become leader can delete that snapshot to make room.
func (l *Log) trim() {
	b := &l.snapshot
	b.kept = append(b.kept, keptSnapshot{b.from, l.now, b.scrubCurrent})
	b.scrubCurrent = false
	synced := 0
	for i, s := range b.kept {
		if l.now.Sub(s.at) > 2*l.config.Sync || l.wasRecentlyFull() || l.config.Disabled.Trim {
			synced = i
		}
	}
	if synced > 1 {
		b.kept = b.kept[synced-1:]
		l.emit(Effect{Kind: Trim, Seq: b.kept[0].first})
	}
}

// abandonSnapshot discards the snapshot being written and requests a new one. Call it when one of the snapshot's parts
// will not be stored.
func (l *Log) abandonSnapshot() {
	if b := &l.snapshot; b.encoder != nil {
		b.encoder.Close()
		b.encoder, b.wanted = nil, true
	}
}

// markSnapshotLost records that the journal no longer suffices to rebuild the state, and requests a new snapshot. Until
// the new snapshot is complete, each record keeps pointing to the lost one, so that the next leader can tell that
// records are missing.
func (l *Log) markSnapshotLost() {
	l.abandonSnapshot()
	l.snapshot.lost, l.snapshot.wanted, l.snapshot.kept = true, true, nil
}
