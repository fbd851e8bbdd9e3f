package wal

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Config configures the log for one leadership term.
type Config struct {
	Boot       string
	Term       int64
	Snapshot   int           // the usual minimum of record bytes between two snapshots
	Sync       time.Duration // how long the server may take to sync a write to its disk
	MaxPayload int           // the server's max_payload; it changes only on a reconnect, which also ends the term
	Disabled   Rules
}

// Rules lists the safety rules of the journal protocol that can be disabled. A test disables a rule in order to check
// that its simulation detects the resulting failure.
type Rules struct{ Resolve, Spill, Trim bool }

// Ticket is a position in the log's sequence of operations: the number of operations added before that point.
type Ticket uint64

// phase is the state of a [Log]. Each phase except idle and closed waits for the result of one effect.
type phase uint8

const (
	idle       phase = iota
	gated            // waiting for the owner's permission to send the record
	verifying        // reading the journal's last record before a write; see [Log.RequireVerify]
	appending        // waiting for JetStream to acknowledge the record
	resolving        // reading the record after the last confirmed one
	checking         // reading the journal's last record, because the write was not found
	unresolved       // pausing before resolving again
	resending        // pausing before the same record is sent again
	backingOff       // pausing before a new record is built
	trimming         // trimming the journal to free space, before either of those retries
	spilling         // deleting finished messages
	emptying         // deleting all finished messages, before the journal is emptied
	salvaging        // waiting for a candidate's recovery
	creating         // creating a new stream
	closed
)

// Log writes a queue's journal for one leadership term. It is not safe for concurrent use.
type Log struct {
	config   Config
	state    *journal.State // nil until Open
	features journal.Features
	// retired lists the features that earlier records require, until a snapshot lets a recovery skip those records.
	retired []string
	now     time.Time

	phase   phase
	awaited uint64 // the ID of the effect that the phase waits for
	effects []Effect
	failure error // why the record in flight is not stored yet

	// pending holds the operations that are not stored yet. An operation without a Kind only forces a record to be
	// written.
	pending  []journal.Op
	stored   Ticket
	released Ticket
	// inherited is the record from [Log.Inherit], or nil. inheritedUpTo is the position after its operations.
	inherited     *journal.Record
	inheritedUpTo Ticket

	last       uint64    // this leader's last confirmed record or, before that, its predecessor's
	author     author    // the author of the record last
	proven     time.Time // when the record last was sent
	mustVerify bool      // see [Log.RequireVerify]
	inFlight   inFlightRecord
	snapshot   snapshotState
	space      spaceState
}

// author identifies which leader wrote a journal record, and in which of its writes. The record's sequence alone does
// not identify it, because a journal that has lost its last records reuses their sequences.
type author struct {
	term int64
	journal.Writing
}

// inFlightRecord is the record that is being written, with its encoding and the time at which it was sent.
type inFlightRecord struct {
	journal.Record
	upTo Ticket // the position after the record's last operation
	text []byte
	sent time.Time
}

// New returns a log for an agent that wants to become the queue's leader. h describes the journal's last record, and
// the log writes its first record directly after that one.
func New(c Config, h Head) *Log {
	l := &Log{config: c, last: h.Last, author: author{h.Term, h.Writing}, features: h.Features}
	// Take the first snapshot early, to keep the next recovery short.
	l.snapshot = snapshotState{from: h.From, intervalBytes: c.Snapshot, bytesSince: c.Snapshot / 2}
	l.space.budget = budgetFor(c.MaxPayload)
	return l
}

// Lead writes the first record of the term, which claims leadership for the named agent. The agent has become the
// leader once [Log.ProvenAt] returns a non-zero time.
func (l *Log) Lead(now time.Time, agent string) {
	l.now = now
	l.newRecord()
	l.inFlight.Lead, l.inFlight.Agent = true, agent
	l.send()
}

// Open gives the log the recovered state, and allows it to write operations. The owner must apply each operation to
// state before it calls [Log.Add], and must add all applied operations before it calls [Log.Flush]. Otherwise a
// snapshot would not match the records.
func (l *Log) Open(state *journal.State) { l.state = state }

// Add queues copies of the operations, to be written in the next records.
func (l *Log) Add(ops ...journal.Op) { l.pending = append(l.pending, ops...) }

// Force makes the log write a record even if there are no operations to write. This is how an agent checks that it is
// still the leader, because only a successful write proves that.
func (l *Log) Force() { l.Add(journal.Op{}) }

// Added returns the position after the last operation that was added or forced.
func (l *Log) Added() Ticket { return l.stored + Ticket(len(l.pending)) }

// Stored returns the position up to which JetStream has confirmed the operations.
func (l *Log) Stored() Ticket { return l.stored }

// Released returns the position up to which the added operations are allowed to take effect. Normally that equals
// [Log.Stored]. While the server's store is full, it can be further ahead, because operations then take effect before
// they are stored.
func (l *Log) Released() Ticket { return l.released }

// Last returns the sequence of the last confirmed record.
func (l *Log) Last() uint64 { return l.last }

// ProvenAt returns the latest time at which this agent is known to have been the leader. That is the time at which the
// last confirmed record was sent, because no other agent can have taken over before then. It is zero until the term's
// first record is confirmed.
func (l *Log) ProvenAt() time.Time { return l.proven }

// Failure returns why the latest record is not stored yet, or nil.
func (l *Log) Failure() error { return l.failure }

// Features returns the journal features that the log declares in each record.
func (l *Log) Features() journal.Features { return l.features }

// Required returns the sorted names of the features that an agent needs to recover from the journal as it is now.
func (l *Log) Required() []string {
	names := slices.Clone(l.retired)
	if l.features.Required {
		names = append(names, l.features.Names...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// SetFeatures sets the optional journal features that each record declares. If the features have changed, it requests a
// snapshot. The snapshot stores the state that a newly enabled feature needs. It also lets a recovery skip the older
// records, which might require a feature that is now disabled.
func (l *Log) SetFeatures(f journal.Features) {
	l.features.Required = l.features.Required || f.Required // this change alone needs no snapshot
	if !f.Equal(l.features) {
		l.retired, l.features = l.Required(), f
		l.RequestSnapshot()
	}
}

// Due reports whether [Log.Flush] would start to write a record now.
func (l *Log) Due() bool {
	return l.phase == idle && l.state != nil && (len(l.pending) > 0 || l.snapshot.encoder != nil || l.snapshot.wanted && l.maySnapshot())
}

// Flush starts to write a record with as many pending operations as fit. It does nothing if a record is already in
// flight, or if there is nothing to write.
func (l *Log) Flush(now time.Time) {
	l.now = now
	if !l.Due() {
		return
	}
	l.newRecord()
	f, size := &l.inFlight, 0
	f.Seen, f.Stream, f.Sharing = l.state.Seen, l.state.Stream, l.state.Sharing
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
		By: l.config.Boot, N: f.N + 1, Term: l.config.Term, From: l.snapshot.from, Features: l.features, Ops: f.Ops[:0],
	}
}

func (l *Log) send() {
	f := &l.inFlight
	f.text, f.sent = f.Encode(f.text[:0]), l.now
	l.await(appending, Effect{Kind: Append, Seq: l.last, Data: f.text})
}

// RequireVerify makes the log read and check the journal's last record before its next write. Call it when the server
// might have restarted unnoticed and lost records.
//
// A write alone would not detect the loss, because JetStream checks only the sequence of the preceding record, and a
// lost sequence can be reused.
func (l *Log) RequireVerify() { l.mustVerify = true }

// Tick checks whether the write in flight has gone unanswered for at least the given timeout. If so, the log reads the
// journal to find out whether the record was stored.
func (l *Log) Tick(now time.Time, timeout time.Duration) {
	l.now = now
	if l.phase == appending && now.Sub(l.inFlight.sent) >= timeout {
		l.handleAppend(Result{Err: errSilent})
	}
}

// Step gives the log the result of an action that [Log.Next] requested, and moves the log to its next phase. It ignores
// a result that the log is no longer waiting for.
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
	case emptying:
		l.handleFinishedDeleted(r)
	case salvaging:
		l.handleSalvage()
	case creating:
		l.handleCreate(r)
	case backingOff:
		l.advance()
	case idle, closed:
	}
}

// handleAppend processes the result of a write. Some errors prove that nothing was written. After any other error the
// outcome is unknown, so the log reads the journal before it decides anything.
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
	case errors.Is(r.Err, ErrForbidden), l.config.Disabled.Resolve:
		l.close(r.Err)
	default:
		l.resolve()
	}
}

// maxReusedOps is the largest capacity at which the slice of pending operations is reused.
const maxReusedOps = 4096

// confirm records that JetStream has stored the record in flight under seq. It removes the record's operations from the
// pending list, and lets them take effect.
func (l *Log) confirm(seq uint64) {
	f := &l.inFlight
	l.last, l.author, l.proven, l.failure = seq, author{f.Term, f.Writing}, f.sent, nil
	done := int(f.upTo - l.stored)
	switch rest := l.pending[done:]; {
	case len(rest) > maxReusedOps: // copying a long list after each record would take quadratic time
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
