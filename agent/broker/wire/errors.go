package wire

import (
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
)

// MissingAdvice tells an operator what to do about a stream that NATS does not find.
const MissingAdvice = "check the NATS server's log to see whether the stream failed to load, then run fairlead setup"

var (
	// ErrUnavailable says that NATS or JetStream cannot be reached now. Nothing was stored.
	ErrUnavailable = errors.New("NATS is not reachable")
	// ErrNobody says that NATS is there, and nobody answers what was asked: a stream is missing, or JetStream is not enabled.
	// It wraps ErrUnavailable. Nothing was stored.
	ErrNobody = fmt.Errorf("%w: no server responds", ErrUnavailable)
	// ErrStoreFull says that JetStream has no room for what was to be stored, whatever the limits of the queue are: the limit of
	// the server's store, or that of the account, is reached. Nothing was stored. See [RefusedError].
	ErrStoreFull = errors.New("JetStream's store is full")
	// ErrNoJetStream says that NATS is there, and nobody makes streams: it has no JetStream for this account. It wraps
	// ErrUnavailable.
	ErrNoJetStream error = noJetStreamError{}
	// ErrOutcomeUnknown says that a request was sent and not answered in time: it may have been carried out.
	ErrOutcomeUnknown = errors.New("no answer arrived in time, so the outcome is unknown")
	// ErrQueueFull says that a limit of the queue refused a message. Nothing was stored. See [FullError] for which.
	ErrQueueFull = errors.New("the queue is full")
	// ErrTooLarge says that a message is bigger than the server takes. Nothing was stored.
	ErrTooLarge = errors.New("the job is larger than the NATS server's max_payload")
	// ErrClosed says that the client was closed.
	ErrClosed = errors.New("the agent has closed its connection to NATS")
	// ErrConflict says that a record was not at the expected revision. Nothing was written.
	ErrConflict = errors.New("another write changed the stored value after this agent read it")
	// ErrStreamMissing says that a queue's stream does not exist: it was deleted underneath, was never set up, or the server has
	// failed to load it. A running agent does not make it again by itself: it does not know what the one who deleted it wanted.
	ErrStreamMissing = errors.New("the queue's stream does not exist; " + MissingAdvice)
)

// Unanswered reports whether an error says only that NATS was silent or out of reach. It is false where NATS has answered: with a
// refusal, or that nobody is there.
func Unanswered(err error) bool {
	for _, answer := range []any{new(*RefusedError), new(*APIError), new(*NotPermittedError)} {
		if errors.As(err, answer) {
			return false
		}
	}
	if errors.Is(err, ErrNobody) || errors.Is(err, ErrNoJetStream) || errors.Is(err, nats.ErrNoResponders) {
		return false
	}
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown)
}

// noJetStreamError is an ErrUnavailable in other words: NATS can be reached.
type noJetStreamError struct{}

// Error implements error.
func (noJetStreamError) Error() string {
	return "JetStream is not enabled on this server or for this account. Enable JetStream (nats-server -js), or use another account. If you connect through a leaf node, check nats.domain"
}

// Unwrap makes errors.Is true for ErrUnavailable.
func (noJetStreamError) Unwrap() error { return ErrUnavailable }

// RefusedError says that JetStream answered a write with an error that is none of a queue's limits. It wraps [ErrUnavailable],
// and, when that is the reason, [ErrStoreFull]. Nothing was stored; the same write can succeed later.
type RefusedError struct {
	Code        int // of the JetStream API
	Description string
}

// Error implements error.
func (e *RefusedError) Error() string {
	what := "JetStream refused to store the message"
	if e.isStoreFull() {
		what = ErrStoreFull.Error()
	}
	return fmt.Sprintf("%s: %s (%d)", what, e.Description, e.Code)
}

// Unwrap makes errors.Is true for ErrUnavailable and, if it applies, ErrStoreFull.
func (e *RefusedError) Unwrap() []error {
	if e.isStoreFull() {
		return []error{ErrUnavailable, ErrStoreFull}
	}
	return []error{ErrUnavailable}
}

// isStoreFull reports whether it is for want of room: in the server's store (10023, and 10028 and 10047 where room is set aside), or in
// what the account may use (10002).
func (e *RefusedError) isStoreFull() bool {
	switch e.Code {
	case 10002, 10023, 10028, 10047:
		return true
	}
	return false
}

// FullError says which limit refused a message. It wraps [ErrQueueFull].
type FullError struct {
	Reason string // max_messages | max_bytes | max_messages_per_key | lower_than_all
}

// The reasons of a FullError.
const (
	FullMessages = "max_messages"
	FullBytes    = "max_bytes"
	FullKey      = "max_messages_per_key"
	FullLower    = "lower_than_all"
)

// Error implements error.
func (e *FullError) Error() string { return ErrQueueFull.Error() + ": " + e.Reason }

// Unwrap makes errors.Is(err, ErrQueueFull) true.
func (e *FullError) Unwrap() error { return ErrQueueFull }
