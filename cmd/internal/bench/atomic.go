package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// atomicBatchSize is the server's default limit on the messages in an atomic batch.
const atomicBatchSize = 1000

// publishAtomic measures plain JetStream's atomic batches, sent one after another. The stream does the same work as a
// queue's stream: it checks ids, compresses its files, and sends a notice of each message.
func (b *bench) publishAtomic(ctx context.Context, c Case) (r Result, err error) {
	s, err := b.serversFor(ctx, c)
	if err != nil {
		return r, err
	}
	name := newPrefix()
	defer func() { err = errors.Join(err, s.deleteStreams(name)) }()
	if err := s.createStream(ctx, jetstream.StreamConfig{
		Name: name, Subjects: []string{name + ".q.>"}, Compression: jetstream.S2Compression, AllowAtomicPublish: true,
		RePublish: &jetstream.RePublish{Source: name + ".q.>", Destination: name + ".new.>", HeadersOnly: true},
	}); err != nil {
		return r, fmt.Errorf("bench: %w", err)
	}
	notices, err := s.js.Conn().Subscribe(name+".new.>", func(*nats.Msg) {})
	if err != nil {
		return r, fmt.Errorf("bench: %w", err)
	}
	defer func() { _ = notices.Unsubscribe() }()
	began := time.Now()
	var last uint64
	for left := b.Messages; left > 0; left -= atomicBatchSize {
		if last, err = sendAtomicBatch(ctx, s.js, name+".q.tenant-", c.tenants, min(left, atomicBatchSize)); err != nil {
			return r, fmt.Errorf("bench: publish: %w", err)
		}
	}
	if last != uint64(b.Messages) {
		return r, fmt.Errorf("%w: %d of %d were stored", ErrCount, last, b.Messages)
	}
	return b.recordThroughput(c, b.Messages, float64(b.Messages)/time.Since(began).Seconds()), nil
}

// sendAtomicBatch stores n messages, spread over the given number of tenants, and returns the sequence of the last one.
func sendAtomicBatch(ctx context.Context, js jetstream.JetStream, prefix string, tenants, n int) (last uint64, err error) {
	id := rand.Text()
	m := &nats.Msg{Header: nats.Header{"Nats-Batch-Id": {id}}, Data: bytes.Repeat([]byte("x"), payloadSize)}
	for i := 1; ; i++ {
		m.Subject = prefix + strconv.Itoa(i%tenants)
		m.Header.Set(jetstream.MsgIDHeader, id+strconv.Itoa(i))
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i))
		if i == n {
			break
		}
		if err := js.Conn().PublishMsg(m); err != nil {
			return 0, err
		}
	}
	m.Header.Set("Nats-Batch-Commit", "1")
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	ack, err := js.PublishMsg(ctx, m)
	if err != nil {
		return 0, err
	}
	return ack.Sequence, nil
}
