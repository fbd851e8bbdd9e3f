package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls of this file are known to the admin socket only. What they set holds for all agents, which follow within a
// second. They return once it is stored; after [ErrConnectionLost] it may be, and asking again does no harm.

// Pause stops that anything is taken from a queue; of one key if key is not nil, where "" are the messages without a key.
// What is in the hands of apps can be settled, and publishing goes on.
func (c *Client) Pause(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: controlPath(queue, key) + "/pause"})
}

// Resume takes a pause back.
func (c *Client) Resume(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: controlPath(queue, key) + "/resume"})
}

// Weight returns the weight of a key, and who set it.
func (c *Client) Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error) {
	return get[api.KeyWeight](ctx, c, weightPath(queue, key))
}

// SetWeight overrides the weight of a key: above 0, at most 1000, with at most three decimals.
func (c *Client) SetWeight(ctx context.Context, queue, key string, weight float64) (*api.KeyWeight, error) {
	body := map[string]json.Number{"weight": json.Number(strconv.FormatFloat(weight, 'f', -1, 64))}
	return call[api.KeyWeight](ctx, c, request{method: http.MethodPut, path: weightPath(queue, key), json: body})
}

// UnsetWeight takes an override back, and returns the weight that counts then.
func (c *Client) UnsetWeight(ctx context.Context, queue, key string) (*api.KeyWeight, error) {
	return call[api.KeyWeight](ctx, c, request{method: http.MethodDelete, path: weightPath(queue, key)})
}

// PurgeRequest says which waiting messages to remove.
type PurgeRequest struct {
	Queue string
	Key   *string // only this key's; nil means all, "" the messages without a key
	Max   int     // at most so many in this call; 0 is no bound
	Until uint64  // of an earlier answer, to go on with that purge; 0 begins one
}

// Purge removes waiting messages, and leaves those that apps work on. To show progress, set Max and call it again with
// the answer's Until as long as the answer says More.
func (c *Client) Purge(ctx context.Context, r PurgeRequest) (*api.Purged, error) {
	query := url.Values{"max": {formatOptional(r.Max)}}
	if r.Until > 0 {
		query.Set("until", strconv.FormatUint(r.Until, 10))
	}
	return call[api.Purged](ctx, c, request{method: http.MethodPost, path: controlPath(r.Queue, r.Key) + "/purge?" + query.Encode()})
}

// Cancel removes messages that wait, delayed ones too, and takes those back that apps work on: their handlers' contexts end, and nothing
// that they say counts. Name one by its id or its sequence, or all of a tenant.
func (c *Client) Cancel(ctx context.Context, queue string, r api.CancelRequest) (*api.Cancelled, error) {
	return call[api.Cancelled](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/cancel", json: r})
}

// DashboardLink returns a new link to the agent's dashboard. The browser that opens it may do what operators do.
func (c *Client) DashboardLink(ctx context.Context) (*api.DashboardLink, error) {
	return call[api.DashboardLink](ctx, c, request{method: http.MethodPost, path: "/v1/dashboard"})
}

func controlPath(queue string, key *string) string {
	if key == nil {
		return queuePath(queue)
	}
	return queuePath(queue) + "/keys/" + url.PathEscape(*key)
}

func weightPath(queue, key string) string { return controlPath(queue, &key) + "/weight" }
