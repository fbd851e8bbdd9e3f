package broker

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Storage is what a stream's description says about the durability of its messages. The server's sync_interval is not part of it:
// NATS shows that only to the system account and on its monitoring port. The zero value means that the stream may not be looked at.
type Storage struct {
	Replicas int
	Lacking  int // how many of the replicas are down or behind
	Memory   bool
	Async    bool // persist_mode is async, so the server confirms before it writes, even with sync_interval: always
}

// Storage asks how a queue's stream is stored, and notes the health of its replicas. It blocks for one request.
func (c *Client) Storage(ctx context.Context, queue string) (Storage, error) {
	stream, err := c.wire.Stream(ctx, c.names.Stream(queue))
	if errors.Is(err, nats.ErrPermissionViolation) {
		return Storage{}, nil // Missing names the right
	}
	if err != nil {
		return Storage{}, err
	}
	have := stream.CachedInfo().Config
	return Storage{
		Replicas: max(have.Replicas, 1),
		Lacking:  c.Streams.Replicas.Observe(queue, stream.CachedInfo()).Lacking,
		Memory:   have.Storage == jetstream.MemoryStorage,
		Async:    have.PersistMode == jetstream.AsyncPersistMode,
	}, nil
}
