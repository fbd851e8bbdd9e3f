package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

// Fits reports whether m is within the server's max_payload. That limit counts the headers and the payload, but not the
// subject.
func (w *Wire) Fits(m *nats.Msg) bool { return int64(Size(m)) <= w.MaxPayload() }

// Size returns the encoded size of m's headers and payload, in bytes. It computes the size without encoding them.
func Size(m *nats.Msg) int {
	size := len(m.Data)
	if len(m.Header) > 0 {
		size += len("NATS/1.0\r\n\r\n")
	}
	for name, values := range m.Header {
		for _, value := range values {
			size += len(name) + len(": \r\n") + len(value)
		}
	}
	return size
}

// StoredOverhead is the number of bytes that JetStream counts for a message besides its subject, headers and payload.
const StoredOverhead = 34

// CheckSize returns an error that wraps [ErrTooLarge] if m plus headroom bytes exceeds the server's max_payload.
func (w *Wire) CheckSize(m *nats.Msg, headroom int) error {
	return w.CheckPayloadSize(len(m.Data), Size(m)-len(m.Data)+headroom)
}

// CheckPayloadSize is like [Wire.CheckSize], for a message of which only the sizes in bytes are known.
func (w *Wire) CheckPayloadSize(payload, headers int) error {
	if size, limit := int64(payload+headers), w.MaxPayload(); size > limit {
		return fmt.Errorf("%w: the payload has %d bytes, or %d with the headers, but the limit is %d", ErrTooLarge, payload, size, limit)
	}
	return nil
}

// Write publishes m to JetStream without retrying, and passes the ack or the error to done. done is called once, and
// must not block.
func (w *Wire) Write(m *nats.Msg, done func(PubAck, error)) { w.writeAfterBytes(0, m, done) }

// writeAfterBytes is like Write, but its timeout also allows for the transfer of that many bytes before m.
func (w *Wire) writeAfterBytes(bytesAhead int, m *nats.Msg, done func(PubAck, error)) {
	if err := w.CheckSize(m, 0); err != nil {
		done(PubAck{}, err)
		return
	}
	w.SawSize(m.Size())
	w.Writes.doAfterBytes(bytesAhead, m, func(answer *nats.Msg, err error) {
		var ack PubAck
		if err == nil {
			ack, err = ParseAck(answer)
			w.noteStoreFull(err)
		}
		done(ack, err)
	})
}

// noteStoreFull records what JetStream's answer to a write says about the room in its store.
func (w *Wire) noteStoreFull(answer error) {
	if answer == nil {
		w.storeFull.Store(nil)
	} else if errors.Is(answer, ErrStoreFull) {
		w.storeFull.Store(new(answer))
	}
}

// StoreFull returns the error with which a full store has refused a write, or nil if a write has succeeded since. The
// refusal must be remembered, because the streams of a full cluster lose their leaders, and then answer nothing.
func (w *Wire) StoreFull() error {
	if refusal := w.storeFull.Load(); refusal != nil {
		return *refusal
	}
	return nil
}

// Store publishes m to JetStream, and tries up to three times while the outcome is unknown. done is called once, and
// must not block.
//
// m must have a message id, so that the stream drops a repeated write. The window is how long the stream remembers ids,
// and Store retries only within that time. Pass 0 if the stream remembers ids for longer than all tries can take.
func (w *Wire) Store(m *nats.Msg, window time.Duration, done func(PubAck, error)) {
	s := &retryingWrite{wire: w, first: nats.Msg{Subject: m.Subject, Header: m.Header, Data: m.Data}, done: done}
	if window > 0 { // the last try must arrive within the window
		// The wall clock also counts the time for which the machine is suspended.
		s.retryUntil = time.Now().Round(0).Add(window - Wait(int64(len(m.Data))))
	}
	w.Write(&s.first, s.handleResult)
}

// retryingWrite is the state of one call of [Wire.Store]. Each try sends its own copy of the message, because the
// Requester sets the reply subject and an earlier try may still be in flight.
type retryingWrite struct {
	wire         *Wire
	first        nats.Msg
	retryUntil   time.Time // the zero time means no limit
	unknownTries int       // tries whose outcome is unknown
	done         func(PubAck, error)
}

// handleResult receives the result of one try. If the outcome is unknown, it sends the message again, provided that
// tries and time remain and the agent is connected. Otherwise it passes the result to the caller's callback.
func (s *retryingWrite) handleResult(ack PubAck, err error) {
	if errors.Is(err, ErrOutcomeUnknown) {
		if s.unknownTries++; s.unknownTries < maxTries && (s.retryUntil.IsZero() || time.Now().Before(s.retryUntil)) && s.wire.Connected() {
			s.wire.Write(&nats.Msg{Subject: s.first.Subject, Header: s.first.Header, Data: s.first.Data}, s.handleResult)
			return
		}
	}
	// A failed retry does not prove that the earlier try failed too.
	if s.unknownTries > 0 && errors.Is(err, ErrUnavailable) {
		err = ErrOutcomeUnknown
	}
	ack.Repeated = s.unknownTries > 0 && ack.Duplicate
	s.done(ack, err)
}

// Await turns a callback-style call into a blocking one. It runs the start function, and waits until the callback that
// it gave to that function is called. It returns the callback's arguments. The callback must be called exactly once. If
// ctx ends first, the error wraps [ErrOutcomeUnknown].
func Await[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	result := make(chan outcome, 1)
	start(func(value T, err error) { result <- outcome{value, err} })
	select {
	case o := <-result:
		return o.value, o.err
	case <-ctx.Done():
		return *new(T), fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	}
}
