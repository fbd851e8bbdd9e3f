package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// scanBatchSize is how many messages one request of a scan brings.
const scanBatchSize = 5000

// leaderScanTries is how often ScanAtLeader makes a consumer. A cluster puts each on a replica of its own choice.
const leaderScanTries = 8

// Scan hands the messages of a stream to f without their payloads, in order, until there are no more or f had most of them. from says
// where to begin, and with which subjects. Errors wrap [ErrStreamMissing] or [ErrUnavailable].
func (w *Wire) Scan(ctx context.Context, stream string, from jetstream.ConsumerConfig, limit int, f func(*Stored)) error {
	consumer, err := w.createScanConsumer(ctx, stream, from)
	if err != nil {
		return err
	}
	defer w.deleteConsumer(consumer)
	return scan(ctx, consumer, limit, f)
}

// ScanAtLeader is Scan for an index, which must not learn from a replica that holds other messages than the stream's leader. Describe
// the stream with [Wire.Info] first.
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

// createScanConsumer makes the consumer of a scan.
func (w *Wire) createScanConsumer(ctx context.Context, stream string, from jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	from.Description = "Fairlead reads headers"
	from.AckPolicy, from.HeadersOnly, from.MemoryStorage, from.Replicas = jetstream.AckNonePolicy, true, true, 1
	from.InactiveThreshold = 10 * time.Second // should this agent not come to delete it
	consumer, err := w.JS.CreateConsumer(ctx, stream, from)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("%w (%s)", ErrStreamMissing, stream)
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s cannot be read: %w", stream, Translate(err))
	}
	return consumer, nil
}

// deleteConsumer deletes a consumer, also when the context of its scan has ended.
func (w *Wire) deleteConsumer(consumer jetstream.Consumer) {
	ctx, cancel := context.WithTimeout(context.Background(), AnswerWait)
	defer cancel()
	_ = w.JS.DeleteConsumer(ctx, consumer.CachedInfo().Stream, consumer.CachedInfo().Name)
}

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
				return nil // what was removed meanwhile will not come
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

// Purge removes the messages of a stream before a sequence, or all if that is 0. A filter restricts it to some subjects. It returns how
// many messages it removed.
func (w *Wire) Purge(ctx context.Context, stream string, before uint64, filter string) (purged uint64, err error) {
	var r struct {
		Purged uint64 `json:"purged"`
	}
	err = w.API(ctx, AnswerWait, "STREAM.PURGE."+stream, struct {
		Seq    uint64 `json:"seq,omitempty"`
		Filter string `json:"filter,omitempty"`
	}{before, filter}, &r)
	return r.Purged, err
}

// KeepNewest removes all messages under a filter but the newest ones, in one step, and returns how many it removed. keep is at least 1.
func (w *Wire) KeepNewest(ctx context.Context, stream, filter string, keep int64) (purged uint64, err error) {
	var r struct {
		Purged uint64 `json:"purged"`
	}
	err = w.API(ctx, AnswerWait, "STREAM.PURGE."+stream, struct {
		Filter string `json:"filter"`
		Keep   int64  `json:"keep"`
	}{filter, keep}, &r)
	return r.Purged, err
}
