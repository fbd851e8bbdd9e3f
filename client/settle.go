package client

import (
	"context"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Settle sends the results of deliveries to the agent, and returns one status for each, in order. For an ack, the
// status ok means that JetStream has confirmed it. See api.Status for the other values.
func (c *Client) Settle(ctx context.Context, settlements []api.Settlement) ([]api.SettleResult, error) {
	if len(settlements) == 0 {
		return nil, nil
	}
	out, err := call[api.SettleResponse](ctx, c, request{method: http.MethodPost, path: "/v1/settle", json: settlements})
	if err != nil {
		return nil, err
	}
	if len(out.Results) != len(settlements) {
		return nil, c.protocolError("settle: %d results for %d settlements", len(out.Results), len(settlements))
	}
	return out.Results, nil
}

// Next pulls one job from a capsule. It returns nil if no job becomes available within wait. lease has the same meaning
// as PullRequest.Lease.
func (c *Client) Next(ctx context.Context, capsule string, wait, lease time.Duration) (*api.Delivery, error) {
	got, err := c.Pull(ctx, PullRequest{Capsule: capsule, Max: 1, Wait: wait, Lease: lease})
	if err != nil || len(got.Deliveries) == 0 {
		return nil, err
	}
	return &got.Deliveries[0], nil
}
