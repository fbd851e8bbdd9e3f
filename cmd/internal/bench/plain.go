package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// plainQueue is a JetStream work queue that is used without an agent, as the point of comparison. Its handlers wait
// until the server confirms each ack.
type plainQueue struct {
	js       jetstream.JetStream
	name     string
	consumer jetstream.Consumer
}

// withPlain creates a plain JetStream work queue, calls body with it, and then deletes it.
func (b *bench) withPlain(ctx context.Context, c Case, body func(plainQueue) error) (err error) {
	s, err := b.serversFor(ctx, c)
	if err != nil {
		return err
	}
	q := plainQueue{js: s.js, name: newPrefix()}
	defer func() { err = errors.Join(err, s.deleteStreams(q.name)) }()
	if err := s.createStream(ctx, jetstream.StreamConfig{
		Name: q.name, Subjects: []string{q.name}, Retention: jetstream.WorkQueuePolicy, Replicas: c.replicas, Compression: jetstream.S2Compression,
	}); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	if c.noConsumer {
		return body(q)
	}
	if q.consumer, err = s.js.CreateConsumer(ctx, q.name, jetstream.ConsumerConfig{AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: -1}); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	return body(q)
}

func (q plainQueue) publish(ctx context.Context) error {
	if _, err := q.js.Publish(ctx, q.name, make([]byte, payloadSize)); err != nil {
		return fmt.Errorf("bench: publish: %w", err)
	}
	return nil
}

// work runs the given number of handlers until ctx ends. A handler calls arrived when it receives a message, and done
// when the message's ack is confirmed.
func (q plainQueue) work(ctx context.Context, handlers int, arrived, done func()) error {
	messages, err := q.consumer.Messages()
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	defer context.AfterFunc(ctx, messages.Stop)()
	return runConcurrently(handlers, func(int) error {
		for {
			m, err := messages.Next()
			if err == nil {
				arrived()
				err = m.DoubleAck(ctx)
			}
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return fmt.Errorf("bench: %w", err)
			}
			done()
		}
	})
}

// measurePlainQueue fills a plain JetStream work queue, and measures how many messages per second its handlers finish.
func (b *bench) measurePlainQueue(ctx context.Context, c Case) (r Result, err error) {
	err = b.withPlain(ctx, c, func(q plainQueue) error {
		if err := runConcurrently(handlers, func(i int) error {
			for n := i; n < b.Messages; n += handlers {
				if err := q.publish(ctx); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return err
		}
		r, err = b.measureRate(ctx, c, func(ctx context.Context, done func()) error { return q.work(ctx, handlers, func() {}, done) })
		return err
	})
	return r, err
}
