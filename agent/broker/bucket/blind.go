package bucket

import (
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// blindAfter is how long the watch may fail without a definite cause. A cluster takes about 6 s to elect who makes consumers.
	blindAfter = 15 * time.Second
	// codeMaxConsumers is JetStream's error code for a stream that has all the consumers it may.
	codeMaxConsumers = 10026
)

// Blind returns why the mirror cannot follow a bucket that others may be writing to, or nil. A bucket that does not exist hides nothing.
func (b *Bucket) Blind() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	refused, _ := errors.AsType[*nats.APIError](b.failure)
	switch {
	case errors.Is(b.failure, jetstream.ErrBucketNotFound):
		return nil
	case refused != nil && refused.ErrorCode == codeMaxConsumers:
		return fmt.Errorf("bucket %s cannot be watched, so pauses and weights are unknown: each agent needs a consumer on it: raise max_consumers (%w)", b.name, b.failure)
	case b.failure != nil && (!b.everLoaded || time.Since(b.failingSince) > blindAfter):
		return fmt.Errorf("bucket %s cannot be watched, so pauses and weights are unknown: %w", b.name, b.failure)
	case !b.everLoaded:
		return ErrLoading
	}
	return nil
}

// ErrLoading reports that the first watch has neither caught up nor failed yet.
var ErrLoading = errors.New("the coordination bucket has not been read yet")

// failed notes why a watch has ended. Time without a connection does not count.
func (b *Bucket) failed(err error) {
	connected := b.w.Connected()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure == nil || !connected {
		b.failingSince = time.Now()
	}
	b.failure = err
}
