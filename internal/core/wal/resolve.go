package wal

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// verifyAndSend sends the record in flight. After a call of [Log.RequireVerify], it first reads the journal's last record, to
// verify that this is still the expected predecessor.
func (l *Log) verifyAndSend() {
	if !l.mustVerify {
		l.send()
		return
	}
	l.mustVerify = false
	l.await(verifying, Effect{Kind: ReadLast})
}

func (l *Log) handleVerify(r Result) {
	if r.Err == nil && l.isPredecessor(r) {
		l.send()
	} else {
		l.resolve()
	}
}

// isPredecessor reports whether r holds the record that the next write must follow. Both the sequence and the author
// must match, because sequences can be reused.
func (l *Log) isPredecessor(r Result) bool { return r.Seq == l.last && authorOf(r) == l.author }

// authorOf returns the author of the record in r, or the zero value if r has no valid record.
func authorOf(r Result) author {
	found, err := journal.Decode(r.Data)
	if err != nil {
		return author{}
	}
	return author{found.Term, found.Writing}
}

// resolve starts a read of the journal to find out whether the record in flight was stored. This is needed even if
// JetStream refused the write, because JetStream also refuses a resent record that it has already stored.
func (l *Log) resolve() { l.await(resolving, Effect{Kind: ReadNext, Seq: l.last}) }

// handleResolve examines the record that follows the last confirmed one. If it is the record in flight, the write
// succeeded. If another leader wrote it, the log closes. If there is no such record, the log reads the journal's last
// record to find out why.
func (l *Log) handleResolve(r Result) {
	if l.handleReadError(r.Err) {
		return
	}
	found, err := journal.Decode(r.Data)
	switch {
	case r.Data == nil, err == nil && found.Term == 0 && l.state != nil:
		l.await(checking, Effect{Kind: ReadLast, Err: l.failure})
	case err == nil && found.Writing == l.inFlight.Writing && found.Term == l.config.Term:
		l.confirm(r.Seq)
	default:
		l.close(ErrDeposed)
	}
}

// handleCheck examines the journal's last record, after the record in flight was not found in the journal. What it does
// depends on that last record:
//
//   - If the journal is unchanged, it retries the write.
//   - If the journal was purged, it writes the whole state again.
//   - If the journal has lost its newest records, or another leader has written to it, it closes the log.
//   - Otherwise the record in flight was stored between the two reads, so it looks for that record again.
func (l *Log) handleCheck(r Result) {
	if l.handleReadError(r.Err) {
		return
	}
	found, err := journal.Decode(r.Data)
	// An agent that starts writes records without a term into an empty journal.
	leaderless := r.Data == nil || err == nil && found.Term == 0
	switch {
	case l.isPredecessor(r):
		l.pause(resending)
	case leaderless && l.state != nil:
		l.emit(Effect{Kind: Warn, Err: errPurged})
		l.rewrite(r)
	case r.Seq <= l.last:
		l.close(ErrLostEnd)
	case err == nil && found.Term != l.config.Term:
		l.close(ErrDeposed)
	default: // the record was stored between the two reads
		l.pause(unresolved)
	}
}

// handleReadError reports whether a read of the journal has failed. If so, it recreates the journal, closes the log or
// schedules a retry, depending on err.
func (l *Log) handleReadError(err error) bool {
	switch {
	case err == nil:
		return false
	case errors.Is(err, ErrNoStream):
		l.recreate()
	case errors.Is(err, ErrForbidden):
		l.close(err)
	default:
		l.failure = err
		l.pause(unresolved)
	}
	return true
}

// recreate asks the log's caller to create the journal's stream again, after the stream was deleted. If this agent is
// still only a candidate for leadership, it has no state to write into a new stream, so the log closes instead.
func (l *Log) recreate() {
	if l.state == nil {
		l.close(errNoStream)
		return
	}
	l.emit(Effect{Kind: Warn, Err: errDeleted})
	l.await(creating, Effect{Kind: Create})
}

func (l *Log) handleCreate(r Result) {
	if r.Err != nil {
		l.close(fmt.Errorf("the journal was deleted, and cannot be recreated: %w", r.Err))
		return
	}
	l.rewrite(Result{})
}

// rewrite restarts the journal with a snapshot of the whole state. The argument holds the journal's current last
// record, which the snapshot will follow. The record in flight is abandoned, but its operations are not lost, because
// they are still pending.
func (l *Log) rewrite(last Result) {
	l.last, l.author, l.space.trimmed = last.Seq, authorOf(last), 0
	l.markSnapshotLost()
	l.Force()
	l.advance()
}

// Anchor returns the sequence of the oldest journal record that a recovery needs, or 0 if that is unknown. The caller
// should check periodically that this record exists, and call [Log.ReportMissing] if it does not.
//
// The check is needed because writes do not detect every purge of the journal. Writes still succeed if the purge kept
// the last record, and an idle leader does not write at all.
func (l *Log) Anchor() uint64 {
	if l.snapshot.lost {
		return 0
	}
	return l.snapshot.from
}

// ReportMissing tells the log that the journal no longer has a record that a recovery needs. The argument is the
// sequence that [Log.Anchor] returned. The log requests a new snapshot, unless Anchor returns a different sequence by
// now.
func (l *Log) ReportMissing(anchor uint64) {
	if anchor == l.Anchor() {
		l.emit(Effect{Kind: Warn, Err: errPurged})
		l.snapshot.lost = true
		l.RequestSnapshot()
	}
}
