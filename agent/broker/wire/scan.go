package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// scanBatchSize is the most messages that a scan fetches with one request.
const scanBatchSize = 5000

// leaderScanTries is how many consumers ScanAtLeader creates to get one on the stream's leader. The cluster chooses the
// replica for each consumer.
const leaderScanTries = 8

// Scan calls f for the messages of a stream, in order and without their payloads. It stops at the end of the stream or
// after limit messages. The consumer configuration gives the start position and the subject filter. Errors wrap
// [ErrStreamMissing] or [ErrUnavailable].
func (w *Wire) Scan(ctx context.Context, stream string, from jetstream.ConsumerConfig, limit int, f func(*Stored)) error {
	consumer, err := w.createScanConsumer(ctx, stream, from)
	if err != nil {
		return err
	}
	defer w.deleteConsumer(consumer)
	return scan(ctx, consumer, limit, f)
}

// ScanAtLeader is like [Wire.Scan], but reads only from the stream's leader. Use it to build an index, because a
// replica may hold different messages. Call [Wire.Info] first, so that the Wire knows which server leads the stream.
func (w *Wire) ScanAtLeader(ctx context.Context, stream string, from jetstream.ConsumerConfig, limit int, f func(*Stored)) error {
	for range leaderScanTries {
		consumer, err := w.createScanConsumer(ctx, stream, from)
		if err != nil {
			return err
		}
		if at, on := w.cachedLocation(stream), consumer.CachedInfo().Cluster; at.replicas <= 1 || on == nil || on.Leader == at.leader {
			defer w.deleteConsumer(consumer)
			return scan(ctx, consumer, limit, f)
		}
		w.deleteConsumer(consumer)
	}
	return Explain(ErrUnavailable, "no consumer could be created on the server that leads stream %s", stream)
}

// createScanConsumer creates a temporary consumer that delivers only headers. It takes the start position and the
// subject filter from the given configuration.
func (w *Wire) createScanConsumer(ctx context.Context, stream string, from jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	from.Description = "Fairlead reads headers"
	from.AckPolicy, from.HeadersOnly, from.MemoryStorage, from.Replicas = jetstream.AckNonePolicy, true, true, 1
	from.InactiveThreshold = 10 * time.Second // in case this agent fails to delete it
	consumer, err := w.JS.CreateConsumer(ctx, stream, from)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("%w (%s)", ErrStreamMissing, stream)
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s cannot be read: %w", stream, Translate(err))
	}
	return consumer, nil
}

// deleteConsumer deletes a scan's consumer. It uses its own context, so it also works after the scan was cancelled.
func (w *Wire) deleteConsumer(consumer jetstream.Consumer) {
	ctx, cancel := context.WithTimeout(context.Background(), AnswerWait)
	defer cancel()
	_ = w.JS.DeleteConsumer(ctx, consumer.CachedInfo().Stream, consumer.CachedInfo().Name)
}

// scan fetches up to limit messages from consumer and passes them to f. It fails if a message is lost in transit, or if
// the consumer stops before the end.
func scan(ctx context.Context, consumer jetstream.Consumer, limit int, f func(*Stored)) error {
	stream := consumer.CachedInfo().Stream
	delivered := uint64(0)
	for left := consumer.CachedInfo().NumPending; left > 0 && limit > 0; {
		batch, err := consumer.Fetch(min(int(left), limit, scanBatchSize), jetstream.FetchMaxWait(AnswerWait))
		if err != nil {
			return fmt.Errorf("stream %s cannot be read: %w", stream, Translate(err))
		}
		before := limit
		for m := range batch.Messages() {
			meta, err := m.Metadata()
			if err != nil {
				continue
			}
			if delivered++; meta.Sequence.Consumer != delivered {
				return Explain(ErrUnavailable, "a message of stream %s was lost between NATS and the agent", stream)
			}
			f(&Stored{Subject: m.Subject(), Seq: meta.Sequence.Stream, Header: m.Headers(), Time: meta.Timestamp})
			limit--
			if left = meta.NumPending; left == 0 {
				return nil // any other expected messages have been removed
			}
		}
		if err := errors.Join(batch.Error(), ctx.Err()); err != nil {
			return fmt.Errorf("stream %s cannot be read: %w", stream, Translate(err))
		}
		if limit == before {
			return Explain(ErrUnavailable, "NATS stopped sending messages before the end of stream %s", stream)
		}
	}
	return nil
}
