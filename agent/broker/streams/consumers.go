package streams

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// Every agent watches the bucket through a consumer. Since 2.15, NATS allows 1,000 on a stream unless the stream or its account sets a
// positive limit; -1 counts as none. So the bucket gets a limit that no fleet reaches. NATS refuses it in an account with a lower
// limit, and that one then applies instead of the default.
const (
	// bucketMaxConsumers is the bucket's max_consumers. Any other positive value is an operator's, and stays.
	bucketMaxConsumers = 1_000_000
	// manyConsumers is the number of consumers from which the bucket is close to the server's default.
	manyConsumers = 500

	codeMaxConsumers = 10026
)

// hasDefaultConsumerLimit reports whether a version of the server has a default limit. Older ones need no limit on the stream, and 2.11 would
// neither change it nor load the stream once the account has a lower one.
func hasDefaultConsumerLimit(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 15)
}

// raiseConsumerLimit lifts the default limit from an existing bucket that has at least so many consumers. A failure stops
// nothing, because the bucket still serves and an agent that gets no consumer reports it.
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

// withConsumerLimitFallback makes a write give up bucketMaxConsumers if the account allows fewer. The account may get its limit at any time, and NATS
// then refuses every update that keeps a higher one.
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
