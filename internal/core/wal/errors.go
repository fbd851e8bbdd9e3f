package wal

import "errors"

// The errors that an owner reports in a [Result]. Any other error means that the outcome is unknown.
var (
	// ErrRefused means that a record was not written because another record has, or may have, taken its position in the
	// journal.
	ErrRefused = errors.New("NATS refused an update to the queue's journal (its log of job states), because the journal has changed unexpectedly")
	// ErrBusy means that a record was not written, and can be sent again unchanged.
	ErrBusy = errors.New("the journal is busy")
	// ErrNoRoom means that the server's or the account's store is full. Nothing was written.
	ErrNoRoom = errors.New("JetStream's store is full")
	// ErrAtLimit means that the journal's stream has reached one of its own limits. Nothing was written.
	ErrAtLimit = errors.New("the journal's stream has reached one of its limits")
	// ErrTooLarge means that the record exceeds the maximum message size. Nothing was written.
	ErrTooLarge = errors.New("an update is too large for the queue's journal (its log of job states)")
	// ErrForbidden means that this agent lacks a NATS permission that a leader needs.
	ErrForbidden = errors.New("the request is not permitted")
	// ErrNoStream means that the queue's stream or its journal does not exist.
	ErrNoStream = errors.New("the stream does not exist")
)

// The errors that the log reports in a [Close] or [Warn] effect.
var (
	// ErrDeposed means that another agent has become the queue's leader.
	ErrDeposed = errors.New("another agent has taken over as the queue's leader, and has written to the journal")
	// ErrLostEnd means that the server no longer has the last confirmed record.
	ErrLostEnd = errors.New("the NATS server has lost the latest updates to the queue's journal (its log of job states)")

	errSilent   = errors.New("JetStream has not answered")
	errDeleted  = errors.New("the queue's journal is gone. The agent is rebuilding it from the job states in memory")
	errPurged   = errors.New("the queue's journal was purged. The agent is rebuilding it from the job states in memory")
	errEmptied  = errors.New("the queue's journal reached its limit. To free capacity, the agent is replacing its old records with a snapshot")
	errNoStream = errors.New("the journal does not exist")
)
