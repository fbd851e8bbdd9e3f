package bucket

import (
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// watchFailureGrace is how long the watch may fail for no definite reason before Blind reports it, once the cache has
// loaded. A cluster takes about 6 s to elect the meta leader, which creates consumers.
const watchFailureGrace = 15 * time.Second

// Blind returns an error if the cache is not receiving the bucket's updates, so that the agent might be missing other
// agents' writes. These cases are special:
//
//   - Until the first watch has caught up or failed, the error is [ErrLoading].
//   - Once the cache has loaded, a failing watch is reported only after 15 seconds, unless the cause is a consumer
//     limit.
//   - If the bucket does not exist, the result is nil, because there are no writes to miss.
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

// recordFailure stores the error that ended a watch, and tracks how long the watch has been failing. That duration
// restarts while the agent is disconnected from NATS.
func (b *Bucket) recordFailure(err error) {
	connected := b.w.Connected()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure == nil || !connected {
		b.failingSince = time.Now()
	}
	b.failure = err
}
