package wal

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// maxRecoveryRecords is how many records a new leader should have to read at most: nobody is served meanwhile.
	maxRecoveryRecords = 1000
	// AnchorBytes bounds the first part of a snapshot, which is read again and again: see [Log.Anchor].
	AnchorBytes = 2 << 10
	// scrubID is the ID of a scrub's trim. No phase waits for it, so records are written meanwhile.
	scrubID = math.MaxUint64
)

// snapshotState is the snapshot that recovery begins with, and the next one.
type snapshotState struct {
	from uint64         // its first record
	lost bool           // the journal no longer has it
	size int            // its bytes
	kept []keptSnapshot // the complete snapshots of this term, the oldest first

	bytesSince    int // bytes of records after it
	recordsSince  int // their number
	intervalBytes int // bytes of records that call for the next one
	wanted        bool
	final         bool // the term is ending
	scrubNext     bool // see Log.Scrub: the next snapshot that begins
	scrubCurrent  bool // the one being written

	scrubFailed bool // a scrub's trim has failed, and no record was stored since

	encoder *journal.Encoder // of the snapshot being written; nil: none
	parts   int              // stored so far
	first   uint64           // the record of its first part
}

type keptSnapshot struct {
	first  uint64
	at     time.Time
	scrubs bool // nothing before it is to stay, not even as a reserve
}

// RequestSnapshot has a snapshot written soon.
func (l *Log) RequestSnapshot() { l.snapshot.wanted = true }

// Scrub has all records so far removed, as soon as a snapshot that follows them is surely on the server's disk. That takes twice
// [Config.Sync], and a call of [Log.Tidy] afterwards.
func (l *Log) Scrub() { l.snapshot.wanted, l.snapshot.scrubNext = true, true }

// Tidy carries out a scrub whose time has come.
func (l *Log) Tidy(now time.Time) {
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

// handleScrub takes the result of a scrub's trim. After a failure, a record comes first: that proves that the journal is still the same
// one, and the trim would empty an older one.
func (l *Log) handleScrub(r Result) {
	if r.Err != nil {
		l.snapshot.scrubFailed = true
		l.Force()
	}
}

// Seal forces a last record, with the whole state if that fits, so that the next leader has little to read.
func (l *Log) Seal() {
	l.snapshot.wanted, l.snapshot.final = true, true
	l.Force()
}

func (l *Log) maySnapshot() bool { return !l.StoreFull() && !l.now.Before(l.space.retryAt) }

// nextPart returns the part of a snapshot that goes with the record being made. A snapshot begins only with a record that leaves no
// operation pending, because the state already contains them all.
func (l *Log) nextPart() *journal.Part {
	b, size := &l.snapshot, l.partBytes()
	if b.encoder == nil {
		outgrown := b.bytesSince >= b.size && (b.bytesSince >= b.intervalBytes || b.recordsSince >= maxRecoveryRecords || l.wasRecentlyFull() && b.bytesSince >= lowSpaceSnapshotBytes)
		if !outgrown && !b.wanted || l.inFlight.upTo < l.Added() || !l.maySnapshot() {
			return nil
		}
		b.encoder, b.wanted = l.state.Snapshot(), false
		b.scrubCurrent, b.scrubNext = b.scrubCurrent || b.scrubNext, false
		b.parts, b.first, b.size, b.bytesSince, b.recordsSince = 0, 0, 0, 0, 0
		if !b.final && !b.lost { // else one record is better than two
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

// trackSnapshotProgress accounts for the confirmed record.
func (l *Log) trackSnapshotProgress() {
	b, p := &l.snapshot, l.inFlight.Part
	if b.scrubFailed && len(b.kept) > 0 { // none of them is older than the scrub's snapshot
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
	if p.Of > 1 {
		l.Force() // older agents find the snapshot only through the From of a later record
	}
	l.trim()
}

// trim removes the records that no recovery needs. It keeps the newest snapshot that is surely on the server's disk, and the one
// before as a reserve that a candidate can give up in a full store.
func (l *Log) trim() {
	b := &l.snapshot
	b.kept = append(b.kept, keptSnapshot{b.from, l.now, b.scrubCurrent})
	b.scrubCurrent = false
	synced := 0
	for i, s := range b.kept {
		if l.now.Sub(s.at) > 2*l.config.Sync || l.wasRecentlyFull() || l.config.Broken.Trim {
			synced = i
		}
	}
	if synced > 1 {
		b.kept = b.kept[synced-1:]
		l.emit(Effect{Kind: Trim, Seq: b.kept[0].first})
	}
}

// abandonSnapshot gives up the snapshot being written, because one of its parts will not be stored.
func (l *Log) abandonSnapshot() {
	if b := &l.snapshot; b.encoder != nil {
		b.encoder.Close()
		b.encoder, b.wanted = nil, true
	}
}

// markSnapshotLost notes that the journal no longer adds up to the state. Records keep naming the lost snapshot until a new one is complete,
// which tells a successor that something is missing.
func (l *Log) markSnapshotLost() {
	l.abandonSnapshot()
	l.snapshot.lost, l.snapshot.wanted, l.snapshot.kept = true, true, nil
}
