package wire

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// WhyNobody explains an [ErrNobody] of a write to a stream, which a missing stream and one without a leader both cause. It asks
// JetStream, and blocks for [AnswerWait] at most.
func (w *Wire) WhyNobody(stream string) error {
	ctx, cancel := context.WithTimeout(context.Background(), AnswerWait)
	defer cancel()
	if _, err := w.Stream(ctx, stream); errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("stream %s is missing: %s", stream, MissingAdvice)
	}
	return fmt.Errorf("stream %s is unavailable, because no NATS server accepts its messages. Check that the stream's servers are running and have a leader", stream)
}
