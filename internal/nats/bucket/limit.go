package bucket

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// codeMaxConsumers is JetStream's error code for a stream that has reached its consumer limit.
const codeMaxConsumers = 10026

func atConsumerLimit(err error) bool {
	refused, ok := errors.AsType[*nats.APIError](err)
	return ok && refused.ErrorCode == codeMaxConsumers
}

// explainLimit adds advice on which limit to raise to the error of a watch that hit a consumer limit. The advice is
// needed because NATS gives the same error for the limits of the stream, the account and the server.
func (b *Bucket) explainLimit(ctx context.Context, refusal error) error {
	name := "KV_" + b.name
	stream, err := wire.Roughly(b.w.Stream(ctx, name))
	if err != nil {
		return fmt.Errorf("each agent needs a consumer on stream %s: raise max_consumers (%w)", name, refusal)
	}
	limit, have := stream.CachedInfo().Config.MaxConsumers, stream.CachedInfo().State.Consumers
	advice := "raise max_consumers of the NATS account. If the account has no such limit, run fairlead setup to raise the server's default limit"
	switch {
	case limit > have:
		advice = fmt.Sprintf("the stream allows %d consumers, so raise max_consumers of the NATS account", limit)
	case limit > 0:
		advice = "raise max_consumers of that stream"
	}
	return fmt.Errorf("each agent needs a consumer on stream %s, which already has %d consumers: %s (%w)", name, have, advice, refusal)
}
