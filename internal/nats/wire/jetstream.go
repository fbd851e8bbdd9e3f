package wire

import (
	"context"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// JetStream is the JetStream client of a [Conn]. The handles that it returns stop working when the connection is replaced.
type JetStream struct{ conn *Conn }

// Current returns the JetStream client of the connection in use. Do not store the result, because the connection may be
// replaced.
func (j JetStream) Current() jetstream.JetStream { return j.conn.current.Load().js }

// Stream calls [jetstream.JetStream.Stream] on the current connection.
func (j JetStream) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	return j.Current().Stream(ctx, name)
}

// StreamNameBySubject calls [jetstream.JetStream.StreamNameBySubject] on the current connection.
func (j JetStream) StreamNameBySubject(ctx context.Context, subject string) (string, error) {
	return j.Current().StreamNameBySubject(ctx, subject)
}

// CreateStream calls [jetstream.JetStream.CreateStream] on the current connection.
func (j JetStream) CreateStream(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	return j.Current().CreateStream(ctx, cfg)
}

// UpdateStream calls [jetstream.JetStream.UpdateStream] on the current connection.
func (j JetStream) UpdateStream(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	return j.Current().UpdateStream(ctx, cfg)
}

// DeleteStream calls [jetstream.JetStream.DeleteStream] on the current connection.
func (j JetStream) DeleteStream(ctx context.Context, name string) error {
	return j.Current().DeleteStream(ctx, name)
}

// CreateConsumer calls [jetstream.JetStream.CreateConsumer] on the current connection.
func (j JetStream) CreateConsumer(ctx context.Context, stream string, cfg jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	return j.Current().CreateConsumer(ctx, stream, cfg)
}

// DeleteConsumer calls [jetstream.JetStream.DeleteConsumer] on the current connection.
func (j JetStream) DeleteConsumer(ctx context.Context, stream, name string) error {
	return j.Current().DeleteConsumer(ctx, stream, name)
}

// KeyValue calls [jetstream.JetStream.KeyValue] on the current connection.
func (j JetStream) KeyValue(ctx context.Context, bucket string) (jetstream.KeyValue, error) {
	return j.Current().KeyValue(ctx, bucket)
}

// Publish calls [jetstream.JetStream.Publish] on the current connection.
func (j JetStream) Publish(ctx context.Context, subject string, data []byte, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	return j.Current().Publish(ctx, subject, data, opts...)
}

// PublishMsg calls [jetstream.JetStream.PublishMsg] on the current connection.
func (j JetStream) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	return j.Current().PublishMsg(ctx, m, opts...)
}
