package wire

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// WhyNobody returns an error that explains why a write to stream failed with [ErrNobody] ("no responders"). It asks
// JetStream whether the stream is missing or only has no leader, and blocks for at most [AnswerWait].
func (w *Wire) WhyNobody(stream string) error {
	ctx, cancel := context.WithTimeout(context.Background(), AnswerWait)
	defer cancel()
	if _, err := w.Stream(ctx, stream); errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("stream %s is missing: %s", stream, MissingAdvice)
	}
	return fmt.Errorf("stream %s is unavailable, because no NATS server accepts its messages. Check that the stream's servers are running and have a leader", stream)
}
