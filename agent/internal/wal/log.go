package wal

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Config configures the log of one term.
type Config struct {
	Boot       string
	Term       int64
	Snapshot   int           // bytes of records between two snapshots, at least
	Sync       time.Duration // how long the server may take to have a write on its disk
	MaxPayload int           // of the server. It changes only with the connection, and so does the term.
	Broken     Rules
}

// Rules are rules of the protocol. A test breaks one to see that its simulation notices.
type Rules struct{ Resolve, Spill, Trim bool }

// Ticket is a position among the operations of a log.
type Ticket uint64

// phase is what a log waits for.
type phase uint8

const (
	idle       phase = iota
	gated            // the owner's consent to send the record
	verifying        // the journal's last record, before a write; see [Log.Doubt]
	appending        // JetStream's answer to it
	resolving        // the record behind the last confirmed one
	checking         // the journal's last record
	unresolved       // a pause, before resolving again
	resending        // a pause, before the same record is sent again
	backingOff       // a pause, before a new record is made
	trimming         // a trim for room, before either of those
	spilling         // the removal of finished messages
	salvaging        // a candidate's recovery
	creating         // a new stream
	closed
)

// Log writes the journal for one term. It is not safe for several goroutines.
type Log struct {
	config   Config
	state    *journal.State // nil until Open
	features journal.Features
	now      time.Time

	phase   phase
	awaited uint64 // the ID of the effect that the phase waits for
	effects []Effect
	failure error // why the record under way is not stored yet

	// pending are the operations from stored on. One without a kind only forces a record.
	pending  []journal.Op
	stored   Ticket
	released Ticket

	last       uint64    // the last record that is known to be this leader's, or that it follows
	author     author    // of that record
	proven     time.Time // when that was sent
	mustVerify bool      // see [Log.Doubt]
	inFlight   inFlightRecord
	snapshot   snapshotState
	space      spaceState
}

// author tells records with the same sequence apart. A journal that has lost its end gives sequences again.
type author struct {
	term int64
	journal.Writing
}

// inFlightRecord is the record under way.
type inFlightRecord struct {
	journal.Record
	upTo Ticket // the operations that it stores
	text []byte
	sent time.Time
}

// New returns the log of a candidate that follows a head.
func New(c Config, h Head) *Log {
	l := &Log{config: c, last: h.Last, author: author{h.Term, h.Writing}, features: h.Features}
	l.snapshot = snapshotState{from: h.From, intervalBytes: c.Snapshot, bytesSince: c.Snapshot / 2} // a snapshot before long keeps the next recovery short
	l.space.budget = budgetFor(c.MaxPayload)
	return l
}

// Lead writes the first record of the term. The candidate has won when [Log.Proven] is set.
func (l *Log) Lead(now time.Time, agent string) {
	l.now = now
	l.newRecord()
	l.inFlight.Lead, l.inFlight.Agent = true, agent
	l.send()
}

// Open begins to write the operations of a recovered state. The owner applies each one to it before adding it, and adds all that it
// has applied before it calls [Log.Flush].
func (l *Log) Open(state *journal.State) { l.state = state }

// Add queues operations for the next records. It copies them.
func (l *Log) Add(ops ...journal.Op) { l.pending = append(l.pending, ops...) }

// Force queues a record even if there is nothing to say: only a write proves that this leader still leads.
func (l *Log) Force() { l.Add(journal.Op{}) }

// Added returns the position behind everything that was added or forced.
func (l *Log) Added() Ticket { return l.stored + Ticket(len(l.pending)) }

// Stored returns the position up to which JetStream has confirmed the operations.
func (l *Log) Stored() Ticket { return l.stored }

// Released returns the position up to which operations may take effect. It is ahead of [Log.Stored] only while the store is full.
func (l *Log) Released() Ticket { return l.released }

// Last returns the sequence of the last confirmed record.
func (l *Log) Last() uint64 { return l.last }

// Proven returns when the last confirmed record was sent: nobody else led before that. It is zero for a candidate.
func (l *Log) Proven() time.Time { return l.proven }

// Failure returns why the latest record is not stored yet, or nil.
func (l *Log) Failure() error { return l.failure }

// Features returns the features that records name.
func (l *Log) Features() journal.Features { return l.features }

// Use changes the features. A snapshot follows: it holds what a new feature has not written so far, and it frees recovery from
// records that required an old one.
func (l *Log) Use(f journal.Features) {
	l.features.Required = l.features.Required || f.Required // that alone needs none
	if !f.Equal(l.features) {
		l.features = f
		l.RequestSnapshot()
	}
}

// Due reports whether [Log.Flush] would begin a record.
func (l *Log) Due() bool {
	return l.phase == idle && l.state != nil && (len(l.pending) > 0 || l.snapshot.encoder != nil || l.snapshot.wanted && l.maySnapshot())
}

// Flush begins a record with as many pending operations as fit, unless one is under way.
func (l *Log) Flush(now time.Time) {
	l.now = now
	if !l.Due() {
		return
	}
	l.newRecord()
	f, size := &l.inFlight, 0
	f.Seen, f.Stream = l.state.Seen, l.state.Stream
	for i := range l.pending {
		if op := &l.pending[i]; op.Kind != 0 {
			size += op.Size()
			if size > l.OpBytes() && len(f.Ops) > 0 {
				break
			}
			f.Ops = append(f.Ops, *op)
		}
		f.upTo++
	}
	f.Part = l.nextPart()
	l.await(gated, Effect{Kind: Gate})
}

func (l *Log) newRecord() {
	f := &l.inFlight
	f.upTo = l.stored
	f.Record = journal.Record{
		Writing: journal.Writing{By: l.config.Boot, N: f.N + 1}, Term: l.config.Term, From: l.snapshot.from, Features: l.features, Ops: f.Ops[:0],
	}
}

func (l *Log) send() {
	f := &l.inFlight
	f.text, f.sent = f.Encode(f.text[:0]), l.now
	l.await(appending, Effect{Kind: Append, Seq: l.last, Data: f.text})
}

// Doubt says that the server may have restarted unnoticed. JetStream compares only sequences, so the log reads the journal's last record
// before it writes again.
func (l *Log) Doubt() { l.mustVerify = true }

// Tick stops waiting for an answer that is older than patience, and looks for the record instead.
func (l *Log) Tick(now time.Time, timeout time.Duration) {
	l.now = now
	if l.phase == appending && now.Sub(l.inFlight.sent) >= timeout {
		l.handleAppend(Result{Err: errSilent})
	}
}

// Step takes the result of an effect.
func (l *Log) Step(now time.Time, r Result) {
	if r.ID == scrubID {
		l.handleScrub(r)
	}
	if r.ID != l.awaited {
		return
	}
	l.now = now
	switch l.phase {
	case gated, resending:
		l.verifyAndSend()
	case verifying:
		l.handleVerify(r)
	case appending:
		l.handleAppend(r)
	case unresolved:
		l.resolve()
	case resolving:
		l.handleResolve(r)
	case checking:
		l.handleCheck(r)
	case trimming:
		l.handleTrim(r)
	case spilling:
		l.handleSpill(r)
	case salvaging:
		l.handleSalvage()
	case creating:
		l.handleCreate(r)
	case backingOff:
		l.advance()
	case idle, closed:
	}
}

func (l *Log) handleAppend(r Result) {
	l.failure = r.Err
	switch {
	case r.Err == nil:
		l.confirm(r.Seq)
	case errors.Is(r.Err, ErrBusy):
		l.pause(resending)
	case errors.Is(r.Err, ErrNoRoom), errors.Is(r.Err, ErrAtLimit), errors.Is(r.Err, ErrTooLarge):
		l.freeSpace()
	case errors.Is(r.Err, ErrNoStream):
		l.recreate()
	case errors.Is(r.Err, ErrForbidden), l.config.Broken.Resolve:
		l.close(r.Err)
	default:
		l.resolve()
	}
}

// maxReusedOps is the capacity of an empty list of pending operations that is worth keeping.
const maxReusedOps = 4096

// confirm notes that the record under way is stored.
func (l *Log) confirm(seq uint64) {
	f := &l.inFlight
	l.last, l.author, l.proven, l.failure = seq, author{f.Term, f.Writing}, f.sent, nil
	done := int(f.upTo - l.stored)
	switch rest := l.pending[done:]; {
	case len(rest) > maxReusedOps: // copying a flood after each record would be quadratic
		l.pending = rest
	case cap(l.pending) > maxReusedOps:
		l.pending = append([]journal.Op(nil), rest...)
	default:
		l.pending = append(l.pending[:0], rest...)
	}
	l.stored, l.released = f.upTo, max(l.released, f.upTo)
	l.space.refusals = 0
	l.trackSnapshotProgress()
	l.advance()
}

func (l *Log) advance() {
	l.phase = idle
	l.emit(Effect{Kind: Advance})
}

func (l *Log) pause(then phase) { l.await(then, Effect{Kind: Pause, Err: l.failure}) }

func (l *Log) close(why error) {
	l.phase = closed
	l.emit(Effect{Kind: Close, Err: why})
}
