package wal

import "errors"

// The errors of a [Result]. Any other one means that the outcome is unknown.
var (
	// ErrRefused says that a record was not written because another one stands where it should, or may do so.
	ErrRefused = errors.New("a record was not written, because the journal's last record is not the one that the queue's leader expected")
	// ErrBusy says that a record was not written, and can be sent again as it is.
	ErrBusy = errors.New("the journal is busy")
	// ErrNoRoom says that the server's or the account's store is full. Nothing was written.
	ErrNoRoom = errors.New("JetStream's store is full")
	// ErrAtLimit says that the journal's stream is at a limit of its own. Nothing was written.
	ErrAtLimit = errors.New("the journal's stream has reached one of its limits")
	// ErrTooLarge says that the record exceeds the size of a message. Nothing was written.
	ErrTooLarge = errors.New("a record is too large for the journal")
	// ErrForbidden says that NATS does not let this agent do what a leader must.
	ErrForbidden = errors.New("the request is not permitted")
	// ErrNoStream says that the queue's stream or its journal does not exist.
	ErrNoStream = errors.New("the stream does not exist")
)

// Reasons in a [Close] or a [Warn].
var (
	// ErrDeposed says that another agent leads.
	ErrDeposed = errors.New("another agent has taken over as the queue's leader, and has written to the journal")
	// ErrLostEnd says that the server no longer has the last confirmed record.
	ErrLostEnd = errors.New("the NATS server has lost the newest records of the queue's journal")

	errSilent   = errors.New("JetStream has not answered")
	errDeleted  = errors.New("the queue's journal is gone, so the queue's leader is recreating the journal from memory")
	errPurged   = errors.New("the queue's journal was purged, so the queue's leader is rewriting the journal from memory")
	errEmptied  = errors.New("the queue's journal reached its limit, so the agent is replacing the journal's records with a snapshot of the queue's state")
	errNoStream = errors.New("the journal does not exist")
)
