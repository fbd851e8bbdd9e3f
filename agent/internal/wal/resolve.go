package wal

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/journal"
)

// verifyAndSend sends the record under way, unless its predecessor has to be read first.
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

// isPredecessor reports whether a record is the one that the log is to write behind.
func (l *Log) isPredecessor(r Result) bool { return r.Seq == l.last && authorOf(r) == l.author }

// authorOf returns the zero author if there is no record.
func authorOf(r Result) author {
	found, err := journal.Decode(r.Data)
	if err != nil {
		return author{}
	}
	return author{found.Term, found.Writing}
}

// resolve finds out whether the record under way was stored. A refusal proves nothing: JetStream also refuses a record that it has
// stored before.
func (l *Log) resolve() { l.await(resolving, Effect{Kind: ReadNext, Seq: l.last}) }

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

// handleCheck decides what to do about a record that did not arrive.
func (l *Log) handleCheck(r Result) {
	if l.handleReadError(r.Err) {
		return
	}
	found, err := journal.Decode(r.Data)
	leaderless := r.Data == nil || err == nil && found.Term == 0 // an agent that starts writes such records into an empty journal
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
	default: // it has arrived between the two reads
		l.pause(unresolved)
	}
}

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

// recreate makes a deleted journal again.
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

// rewrite begins again behind a record, with the whole state. The operations of the abandoned record are still pending.
func (l *Log) rewrite(last Result) {
	l.last, l.author, l.space.trimmed = last.Seq, authorOf(last), 0
	l.markSnapshotLost()
	l.Force()
	l.advance()
}

// Anchor returns the oldest record that a recovery needs, or 0 while that is not known. A purge that spares the last record refuses
// no write, and an idle leader attempts none, so the owner looks for the anchor now and then and calls [Log.Missing].
func (l *Log) Anchor() uint64 {
	if l.snapshot.lost {
		return 0
	}
	return l.snapshot.from
}

// Missing reports that the journal no longer has an anchor.
func (l *Log) Missing(anchor uint64) {
	if anchor == l.Anchor() {
		l.emit(Effect{Kind: Warn, Err: errPurged})
		l.snapshot.lost = true
		l.RequestSnapshot()
	}
}
