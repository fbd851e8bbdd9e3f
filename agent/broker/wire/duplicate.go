package wire

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// WouldBeNew reports whether JetStream certainly does not know the message id of m, so that a write would store another
// message. It stores nothing: it sends the id with an invalid rollup, which the server checks only after duplicates.
func (w *Wire) WouldBeNew(m *nats.Msg) bool {
	const codeRollupFailed = 10111
	id := m.Header.Get(jetstream.MsgIDHeader)
	if id == "" {
		return true
	}
	probe := &nats.Msg{Subject: m.Subject, Header: nats.Header{jetstream.MsgIDHeader: {id}, jetstream.MsgRollup: {"nothing"}}}
	_, err := Await(context.Background(), func(done func(PubAck, error)) { w.Write(probe, done) })
	refusal, ok := errors.AsType[*RefusedError](err)
	return ok && refusal.Code == codeRollupFailed
}
