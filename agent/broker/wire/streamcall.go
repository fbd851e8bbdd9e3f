package wire

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// firstStreamTimeout is how long the first try of a request about a stream waits for its answer. It is also the default of nats.go.
const firstStreamTimeout = 5 * time.Second

// streamCall sends a request that reads, creates or updates a stream, all of which are safe to repeat.
//
// A cluster drops these requests while it elects a leader, so the request is repeated until the deadline of ctx. Each try waits twice
// as long as the one before, so that a slow server can answer too. Without a deadline there is one try.
func (w *Wire) streamCall(ctx context.Context, subject string, call func(context.Context) (jetstream.Stream, error)) (jetstream.Stream, error) {
	_, bounded := ctx.Deadline()
	for wait := firstStreamTimeout; ; wait *= 2 {
		try, cancel := context.WithTimeout(ctx, wait)
		stream, err := Permitted(try, w, subject, call)
		cancel()
		if !bounded || ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return stream, err
		}
	}
}
