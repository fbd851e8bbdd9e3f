package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

// Fits reports whether the server takes a message. Its limit counts headers and payload, and not the subject.
func (w *Wire) Fits(m *nats.Msg) bool { return int64(Size(m)) <= w.MaxPayload() }

// Size returns the bytes that headers and payload take on the wire, without encoding them.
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

// CheckSize returns an error that wraps [ErrTooLarge] unless the server takes a message with some bytes to spare.
func (w *Wire) CheckSize(m *nats.Msg, headroom int) error {
	if size, limit := int64(Size(m)+headroom), w.MaxPayload(); size > limit {
		return fmt.Errorf("%w: the payload has %d bytes, or %d with the headers, but the limit is %d", ErrTooLarge, len(m.Data), size, limit)
	}
	return nil
}

// Write writes m once. done is called once, and must not block.
func (w *Wire) Write(m *nats.Msg, done func(PubAck, error)) {
	if err := w.CheckSize(m, 0); err != nil {
		done(PubAck{}, err)
		return
	}
	w.SawSize(m.Size())
	w.Writes.Do(m, func(answer *nats.Msg, err error) {
		var ack PubAck
		if err == nil {
			ack, err = ParseAck(answer)
		}
		done(ack, err)
	})
}

// Store writes m, which must carry an id, and repeats that while its outcome is unknown: as long as the stream remembers the id, which is
// for a window, or, when that is 0, for longer than any repetition takes. done is called once, and must not block.
func (w *Wire) Store(m *nats.Msg, window time.Duration, done func(PubAck, error)) {
	s := &retryingWrite{wire: w, first: nats.Msg{Subject: m.Subject, Header: m.Header, Data: m.Data}, done: done}
	if window > 0 { // the last try has to arrive within it
		s.retryUntil = time.Now().Add(window - Wait(int64(len(m.Data))))
	}
	w.Write(&s.first, s.handleResult)
}

// retryingWrite is a message that [Wire.Store] writes. Each try has a copy: the requester sets its reply, and an earlier try may still be on its way.
type retryingWrite struct {
	wire         *Wire
	first        nats.Msg
	retryUntil   time.Time // for further tries; the zero time is no limit
	unknownTries int       // tries whose outcome is unknown
	done         func(PubAck, error)
}

// handleResult takes the outcome of a try.
func (s *retryingWrite) handleResult(ack PubAck, err error) {
	if errors.Is(err, ErrOutcomeUnknown) {
		if s.unknownTries++; s.unknownTries < maxTries && (s.retryUntil.IsZero() || time.Now().Before(s.retryUntil)) && s.wire.Connected() {
			s.wire.Write(&nats.Msg{Subject: s.first.Subject, Header: s.first.Header, Data: s.first.Data}, s.handleResult)
			return
		}
	}
	// Not being able to repeat a write does not say that the first one failed.
	if s.unknownTries > 0 && errors.Is(err, ErrUnavailable) {
		err = ErrOutcomeUnknown
	}
	ack.Repeated = s.unknownTries > 0 && ack.Duplicate
	s.done(ack, err)
}

// Await starts something that calls done once with its outcome, and waits for that. When ctx ends before, it is unknown.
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
