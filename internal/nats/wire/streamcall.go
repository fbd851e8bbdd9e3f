package wire

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// firstStreamTimeout is the timeout for the first try of a request in streamCall. It equals the default of nats.go.
const firstStreamTimeout = 5 * time.Second

// streamCall runs a request that reads, creates or updates a stream, and retries it after a timeout. Such requests are
// safe to repeat, and a cluster drops them while it elects a leader.
//
// The retries continue until the deadline of ctx. If ctx has no deadline, there is only one try. Each try has twice the
// timeout of the one before, so that a slow server can answer too.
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
