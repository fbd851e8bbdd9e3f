package wire

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"
)

// skimBytes limits the messages that one request of [Wire.Skim] fetches, so that they hold up no other traffic.
const skimBytes = 1 << 20

// Skim passes the messages with the sequences first to last to visit, in order and with their payloads, until ctx
// ends. It costs a fraction of reading them one by one.
//
// It reports no error, and may leave out any message, for example one that a replica lacks. So the caller must read what it
// has not seen. It leaves out a stream in another cluster, because a large message can close the link to that cluster.
func (w *Wire) Skim(ctx context.Context, stream string, first, last uint64, visit func(*Stored)) {
	if at, err := w.locate(ctx, stream); err != nil || at.remote {
		return
	}
	consumer, err := w.createTemporaryConsumer(ctx, stream, jetstream.ConsumerConfig{
		Description: "Fairlead searches", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: first,
	})
	if err != nil {
		return
	}
	defer w.deleteConsumer(consumer)
	info := consumer.CachedInfo()
	for left, progress := min(last-first+1, info.NumPending), true; left > 0 && progress; {
		progress = false
		for m, err := range w.fetch(info, int(min(left, scanBatchSize)), skimBytes) {
			if err != nil {
				break // usually the request has reached its size
			}
			meta, err := m.Metadata()
			if err != nil || meta.Sequence.Stream > last || ctx.Err() != nil {
				return
			}
			visit(&Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Header: m.Header, Data: m.Data, Time: meta.Timestamp})
			left, progress = min(last-meta.Sequence.Stream, meta.NumPending), true
		}
	}
}
