package agent

import (
	"context"

	"github.com/fairlead/fairlead/config"
)

// AcceptLoss ends the agents' reports of a lost store. It marks the present coordination bucket, which needs the
// permissions of [Setup]. Running agents notice that within seconds, and the others when they start. A later loss is
// reported again.
func AcceptLoss(ctx context.Context, cfg *config.Config) error {
	client, err := connectBesideAgent(ctx, cfg, "the agent must start first")
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Streams.AcceptLoss(ctx)
}
