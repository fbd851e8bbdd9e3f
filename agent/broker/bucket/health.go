package bucket

import (
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// watchFailureGrace is how long the watch may fail without a definite cause. A cluster takes about 6 s to elect who makes consumers.
const watchFailureGrace = 15 * time.Second

// Blind returns why the mirror cannot follow a bucket that others may be writing to, or nil. A bucket that does not exist hides nothing.
func (b *Bucket) Blind() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case errors.Is(b.failure, jetstream.ErrBucketNotFound):
		return nil
	case atConsumerLimit(b.failure), b.failure != nil && (!b.everLoaded || time.Since(b.failingSince) > watchFailureGrace):
		return fmt.Errorf("the agent cannot watch the coordination bucket %s, so it does not know the current pauses and weights: %w", b.name, b.failure)
	case !b.everLoaded:
		return ErrLoading
	}
	return nil
}

// ErrLoading reports that the first watch has neither caught up nor failed yet.
var ErrLoading = errors.New("the coordination bucket has not been read yet")

// recordFailure notes why a watch has ended. Time without a connection does not count.
func (b *Bucket) recordFailure(err error) {
	connected := b.w.Connected()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure == nil || !connected {
		b.failingSince = time.Now()
	}
	b.failure = err
}
