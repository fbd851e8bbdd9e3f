package wire

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/nats-io/nats.go"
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
	return w.scan(ctx, consumer, limit, f)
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
			return w.scan(ctx, consumer, limit, f)
		}
		w.deleteConsumer(consumer)
	}
	return Explain(ErrUnavailable, "no consumer could be created on the server that leads stream %s", stream)
}

// createScanConsumer creates a temporary consumer that delivers only headers. It takes the start position and the
// subject filter from the given configuration.
func (w *Wire) createScanConsumer(ctx context.Context, stream string, from jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	from.Description, from.HeadersOnly = "Fairlead reads headers", true
	return w.createTemporaryConsumer(ctx, stream, from)
}

func (w *Wire) createTemporaryConsumer(ctx context.Context, stream string, from jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	from.AckPolicy, from.MemoryStorage, from.Replicas = jetstream.AckNonePolicy, true, 1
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
func (w *Wire) scan(ctx context.Context, consumer jetstream.Consumer, limit int, f func(*Stored)) error {
	info := consumer.CachedInfo()
	delivered := uint64(0)
	for left := info.NumPending; left > 0 && limit > 0; {
		before := limit
		for m, err := range w.fetch(info, min(int(left), limit, scanBatchSize), 0) {
			if err != nil {
				return fmt.Errorf("stream %s cannot be read: %w", info.Stream, Translate(err))
			}
			meta, err := m.Metadata()
			if err != nil {
				continue
			}
			if delivered++; meta.Sequence.Consumer != delivered {
				return Explain(ErrUnavailable, "a message of stream %s was lost between NATS and the agent", info.Stream)
			}
			f(&Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Header: m.Header, Time: meta.Timestamp})
			limit--
			if left = meta.NumPending; left == 0 {
				return nil // any other expected messages have been removed
			}
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("stream %s cannot be read: %w", info.Stream, Translate(err))
		}
		if limit == before {
			return Explain(ErrUnavailable, "NATS stopped sending messages before the end of stream %s", info.Stream)
		}
	}
	return nil
}

// fetch requests n messages from a consumer, and yields them until the request expires or the server falls silent. The
// Fetch of nats.go has one deadline for a whole batch, so on a slow link it drops messages that are still under way.
// If maxBytes is positive, the request ends with an error before it exceeds that size.
func (w *Wire) fetch(from *jetstream.ConsumerInfo, n, maxBytes int) iter.Seq2[*nats.Msg, error] {
	return func(yield func(*nats.Msg, error) bool) {
		sub, err := w.NC.SubscribeSync(w.NC.NewInbox())
		if err != nil {
			yield(nil, err)
			return
		}
		defer func() { _ = sub.Unsubscribe() }()
		_ = sub.SetPendingLimits(-1, -1) // the request limits what can arrive
		body := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"expires":%d}`, n, maxBytes, AnswerWait)
		if err := w.NC.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+from.Stream+"."+from.Name, sub.Subject, body); err != nil {
			yield(nil, err)
			return
		}
		for range n {
			m, err := sub.NextMsg(AnswerWait + time.Second) // the server's report of the expiry gets a second to arrive
			isStatus := err == nil && m.Reply == ""
			if errors.Is(err, nats.ErrTimeout) || isStatus && m.Header.Get("Status") == "408" {
				return
			}
			if isStatus {
				err = Explain(ErrUnavailable, "the JetStream consumer answered with status %s %s", m.Header.Get("Status"), m.Header.Get("Description"))
			}
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
}
