package wal

import "errors"

// The errors of a [Result]. Any other one means that the outcome is unknown.
var (
	// ErrRefused says that a record was not written because another one stands where it should, or may do so.
	ErrRefused = errors.New("NATS refused an update to the queue's journal (its log of job states), because the journal has changed unexpectedly")
	// ErrBusy says that a record was not written, and can be sent again as it is.
	ErrBusy = errors.New("the journal is busy")
	// ErrNoRoom says that the server's or the account's store is full. Nothing was written.
	ErrNoRoom = errors.New("JetStream's store is full")
	// ErrAtLimit says that the journal's stream is at a limit of its own. Nothing was written.
	ErrAtLimit = errors.New("the journal's stream has reached one of its limits")
	// ErrTooLarge says that the record exceeds the size of a message. Nothing was written.
	ErrTooLarge = errors.New("an update is too large for the queue's journal (its log of job states)")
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
	ErrLostEnd = errors.New("the NATS server has lost the latest updates to the queue's journal (its log of job states)")

	errSilent   = errors.New("JetStream has not answered")
	errDeleted  = errors.New("the queue's journal is gone. The agent is rebuilding it from the job states in memory")
	errPurged   = errors.New("the queue's journal was purged. The agent is rebuilding it from the job states in memory")
	errEmptied  = errors.New("the queue's journal reached its limit. To make room, the agent is replacing its old records with a snapshot")
	errNoStream = errors.New("the journal does not exist")
)
