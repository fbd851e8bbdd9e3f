package broker

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Storage describes how durably a queue's stream stores its messages. The zero value means that the agent has no
// permission to inspect the stream. Storage does not include the server's sync_interval, because NATS shows that
// setting only to the system account and on its monitoring port.
type Storage struct {
	Replicas int
	Lacking  int // how many of the replicas are down or behind
	Memory   bool
	// Async is true if persist_mode is async. The server then acknowledges a message before it writes it, even with
	// sync_interval: always.
	Async bool
}

// Storage returns the durability settings of a queue's stream, and records the health of its replicas. It blocks for
// one request to NATS.
func (c *Client) Storage(ctx context.Context, queue string) (Storage, error) {
	stream, err := wire.Roughly(c.wire.Stream(ctx, c.names.Stream(queue)))
	if errors.Is(err, nats.ErrPermissionViolation) {
		return Storage{}, nil // Missing reports the denied permission
	}
	if err != nil {
		return Storage{}, err
	}
	have := stream.CachedInfo().Config
	c.Streams.NoteReplicas(queue, have.Replicas)
	return Storage{
		Replicas: max(have.Replicas, 1),
		Lacking:  c.Streams.Replicas.Observe(queue, stream.CachedInfo()).Lacking,
		Memory:   have.Storage == jetstream.MemoryStorage,
		Async:    have.PersistMode == jetstream.AsyncPersistMode,
	}, nil
}
