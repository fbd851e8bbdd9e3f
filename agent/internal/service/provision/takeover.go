package provision

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/config"
)

// takeoverHost is the agent as a [legacy.Host].
type takeoverHost struct{ node *node.Node }

func (h takeoverHost) Definitions() []config.Queue { return h.node.Group.Definitions() }

func (h takeoverHost) Coordination() config.Coordination { return h.node.Settings().Coordination }

func (h takeoverHost) Connected() bool { return h.node.Client.Connected() }

func (h takeoverHost) Bar(queue, reason string, err error) { h.node.BarFromLeading(queue, reason, err) }

func (h takeoverHost) EnsureStreams(ctx context.Context, def config.Queue) error {
	err := h.node.Client.Streams.Ensure(ctx, def)
	if errors.Is(err, streams.ErrNotChanged) {
		return nil // the audit warns of it
	}
	return err
}
