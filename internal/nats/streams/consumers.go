package streams

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// Every agent watches the coordination bucket through its own consumer. Since 2.15, NATS allows only 1,000 consumers on
// a stream, unless the stream or its account sets a positive limit; -1 counts as not set. So the bucket gets a limit
// that no fleet reaches. If the account has a lower limit, NATS rejects the bucket's limit, and the account's applies
// instead of the default.
const (
	// bucketMaxConsumers is the max_consumers that Fairlead sets on the bucket. Any other positive value was set by an
	// operator, and is kept.
	bucketMaxConsumers = 1_000_000
	// manyConsumers is the number of consumers at which the bucket counts as close to the server's default limit.
	manyConsumers = 500

	codeMaxConsumers = 10026
)

// hasDefaultConsumerLimit reports whether a server version limits the consumers of a stream by default, as 2.15 and
// later do. Only on those servers does the coordination bucket need a higher limit of its own.
//
// On 2.11 such a limit would even do harm. That version cannot change the limit later, and it fails to load the stream
// once the account has a lower limit.
func hasDefaultConsumerLimit(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 15)
}

// raiseConsumerLimit lifts the server's default limit on the consumers of the coordination bucket, by setting a high
// max_consumers on the named stream. It does so only if the stream has no limit of its own, and has at least
// minConsumers consumers.
//
// It returns no error, because the bucket still works after a failure. An agent that later cannot get a consumer
// reports that itself.
func (s *Streams) raiseConsumerLimit(ctx context.Context, name string, minConsumers int) {
	stream, err := s.wire.Stream(ctx, name)
	if err != nil {
		return
	}
	want := stream.CachedInfo().Config
	if want.MaxConsumers > 0 || stream.CachedInfo().State.Consumers < minConsumers {
		return
	}
	want.MaxConsumers = bucketMaxConsumers
	if _, err := s.wire.UpdateStream(ctx, want); err != nil {
		s.log.Debug("the coordination bucket's max_consumers could not be changed", "stream", name, "error", err)
		return
	}
	s.log.Info("updated a stream to match its definition", "stream", name, "max_consumers", bucketMaxConsumers)
}

// withConsumerLimitFallback wraps a function that creates or updates a stream. If NATS rejects the stream's limit of
// bucketMaxConsumers, the wrapper tries again without a consumer limit. This is needed because the account can get a
// lower limit at any time, and NATS then rejects every update that keeps the higher one.
func withConsumerLimitFallback(write writeStream) writeStream {
	return func(ctx context.Context, c jetstream.StreamConfig) (jetstream.Stream, error) {
		stream, err := write(ctx, c)
		if c.MaxConsumers != bucketMaxConsumers || !refusedWith(err, codeMaxConsumers) {
			return stream, err
		}
		c.MaxConsumers = -1
		return write(ctx, c)
	}
}
