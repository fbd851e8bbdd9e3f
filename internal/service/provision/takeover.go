package provision

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/service/node"
)

// takeoverHost adapts a node to the [legacy.Host] interface.
type takeoverHost struct{ node *node.Node }

func (h takeoverHost) Definitions() []config.Queue { return h.node.Group.Definitions() }

func (h takeoverHost) Coordination() config.Coordination { return h.node.Settings().Coordination }

func (h takeoverHost) Connected() bool { return h.node.Client.Connected() }

func (h takeoverHost) Bar(queue, reason string, err error) { h.node.BarFromLeading(queue, reason, err) }

// EnsureStreams creates or updates a queue's streams. A stream that keeps its old settings is not an error.
func (h takeoverHost) EnsureStreams(ctx context.Context, def config.Queue) error {
	err := h.node.Client.Streams.Ensure(ctx, def)
	if errors.Is(err, streams.ErrNotChanged) {
		return nil // the audit reports the mismatch
	}
	return err
}
