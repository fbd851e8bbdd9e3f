package wire

import (
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
)

// MissingAdvice tells an operator what to do about a stream that NATS does not find.
const MissingAdvice = "check the NATS server's log to see whether the stream failed to load, then run fairlead setup"

var (
	// ErrUnavailable means that NATS or JetStream cannot be reached now. Nothing was stored.
	ErrUnavailable = errors.New("NATS is not reachable")
	// ErrNobody means "no responders": NATS is reachable, but no server handles the request, because a stream is
	// missing or JetStream is not enabled. It wraps ErrUnavailable. Nothing was stored.
	ErrNobody = fmt.Errorf("%w: no server responds", ErrUnavailable)
	// ErrStoreFull means that the storage limit of the server or of the account is reached, regardless of the queue's
	// own limits. Nothing was stored. See [RefusedError].
	ErrStoreFull = errors.New("JetStream's store is full")
	// ErrNoJetStream means that NATS is reachable, but has no JetStream for this account. It wraps ErrUnavailable.
	ErrNoJetStream error = noJetStreamError{}
	// ErrOutcomeUnknown means that a request was sent but not answered in time. The request may have taken effect.
	ErrOutcomeUnknown = errors.New("no answer arrived in time, so the outcome is unknown")
	// ErrQueueFull means that a limit of the queue refused a message. Nothing was stored. [FullError] names the limit.
	ErrQueueFull = errors.New("the queue is full")
	// ErrTooLarge means that a message is larger than the server accepts. Nothing was stored.
	ErrTooLarge = errors.New("the job is larger than the NATS server's max_payload")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the agent has closed its connection to NATS")
	// ErrConflict means that a record was not at the expected revision. Nothing was written.
	ErrConflict = errors.New("another write changed the stored value after this agent read it")
	// ErrStreamMissing means that a queue's stream does not exist: it was deleted, it was never set up, or the server
	// failed to load it. A running agent does not recreate the stream, because the deletion may have been intended.
	ErrStreamMissing = errors.New("the queue's stream does not exist; " + MissingAdvice)
)

// Unanswered reports whether err means only that NATS was unreachable or did not reply. It is false if NATS did reply,
// either with a refusal or with "no responders".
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

// noJetStreamError is the type of ErrNoJetStream. It wraps ErrUnavailable, but does not use that error's text, which
// would wrongly say that NATS is not reachable.
type noJetStreamError struct{}

// Error returns a message that tells the operator how to enable JetStream.
func (noJetStreamError) Error() string {
	return "JetStream is not enabled on this server or for this account. Enable JetStream (nats-server -js), or use another account. If you connect through a leaf node, check nats.domain"
}

// Unwrap makes errors.Is true for ErrUnavailable.
func (noJetStreamError) Unwrap() error { return ErrUnavailable }

// RefusedError means that JetStream refused a write for a reason other than a queue's limits. Nothing was stored, and
// the same write may succeed later. It wraps [ErrUnavailable], and also [ErrStoreFull] if the store is full.
type RefusedError struct {
	Code        int // the error code of the JetStream API
	Description string
}

// Error returns a message with JetStream's description and code for the refusal.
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

// isStoreFull reports whether the write was refused for lack of storage. Code 10023 means that the server's store is
// full, 10028 and 10047 that space cannot be reserved, and 10002 that the account's limit is reached.
func (e *RefusedError) isStoreFull() bool {
	switch e.Code {
	case 10002, 10023, 10028, 10047:
		return true
	}
	return false
}

// FullError says which limit refused a message. It wraps [ErrQueueFull].
type FullError struct {
	Reason string // max_messages | max_bytes | max_messages_per_key | lower_than_all | share
	// ByCount is true for a share that is one of max_messages, and not of the bytes.
	ByCount bool
}

// CountShareAdvice explains a refusal with [FullError.ByCount].
const CountShareAdvice = "A tenant gets about half of max_messages, and fair_share: {storage: false} gives it all"

// The values of [FullError.Reason].
const (
	FullMessages = "max_messages"
	FullBytes    = "max_bytes"
	FullKey      = "max_messages_per_key"
	FullShare    = "share"
	FullLower    = "lower_than_all"
)

// Error returns a message that says that the queue is full, and names the limit.
func (e *FullError) Error() string { return ErrQueueFull.Error() + ": " + e.Reason }

// Unwrap makes errors.Is(err, ErrQueueFull) true.
func (e *FullError) Unwrap() error { return ErrQueueFull }

// IsTenantLimit reports whether the reason of a [FullError] concerns only one tenant, so that others may have room.
func IsTenantLimit(reason string) bool { return reason == FullKey || reason == FullShare }
