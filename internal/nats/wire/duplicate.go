package wire

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// WouldBeNew reports whether JetStream certainly does not know the message id of m, so that a write would store another
// message. It stores nothing.
func (w *Wire) WouldBeNew(m *nats.Msg) bool {
	if m.Header.Get(jetstream.MsgIDHeader) == "" {
		return true
	}
	_, err := Await(context.Background(), func(done func(PubAck, error)) { w.Write(ProbeOf(m), done) })
	return IsUnknownID(err)
}

// ProbeOf returns a message that asks whether JetStream knows the message id of m. Writing it stores nothing: it has an
// invalid rollup, which the server checks only after duplicates. The answer is the ack of a duplicate, or else an error
// that [IsUnknownID] recognizes.
func ProbeOf(m *nats.Msg) *nats.Msg {
	id := m.Header.Get(jetstream.MsgIDHeader)
	return &nats.Msg{Subject: m.Subject, Header: nats.Header{jetstream.MsgIDHeader: {id}, jetstream.MsgRollup: {"nothing"}}}
}

// IsUnknownID reports whether the error of writing a [ProbeOf] means that JetStream does not know the id.
func IsUnknownID(err error) bool {
	const codeRollupFailed = 10111
	refusal, ok := errors.AsType[*RefusedError](err)
	return ok && refusal.Code == codeRollupFailed
}
