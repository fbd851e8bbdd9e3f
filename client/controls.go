package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls in this file require the admin socket. Their changes apply to all agents within a second. Each call returns
// once its change is stored. After [ErrConnectionLost] the change may have been stored, and it is safe to repeat the
// call.

// Pause stops the delivery of a queue's jobs. If key is not nil, it pauses only that tenant, and "" selects the jobs
// without a tenant. Running jobs can still be settled, and publishing continues.
func (c *Client) Pause(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	return c.PauseWith(ctx, PauseRequest{Queue: queue, Key: key})
}

// PauseRequest selects the jobs that [Client.PauseWith] pauses. Without Key and Kind, it selects the whole queue.
type PauseRequest struct {
	Queue  string
	Key    *string // only this tenant's jobs; "" selects the jobs without a tenant
	Kind   string  // only the jobs of exactly this kind; it cannot be combined with Key
	Reason string  // shown with the pause; up to [api.MaxPauseReason] bytes
}

// PauseWith is like [Client.Pause], but can also pause one kind of job, and store a reason.
func (c *Client) PauseWith(ctx context.Context, r PauseRequest) (*api.Paused, error) {
	path := controlPath(r.Queue, r.Key) + "/pause"
	if r.Kind != "" {
		if r.Key != nil {
			return nil, errors.New("client: a kind is paused for all tenants: set Key or Kind, not both")
		}
		path = kindPath(r.Queue, r.Kind) + "/pause"
	}
	if r.Reason != "" {
		path += "?reason=" + url.QueryEscape(r.Reason)
	}
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: path})
}

// ResumeKind ends the pause of one kind of job.
func (c *Client) ResumeKind(ctx context.Context, queue, kind string) (*api.Paused, error) {
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: kindPath(queue, kind) + "/resume"})
}

// Resume undoes [Client.Pause] for a queue, or for one tenant if key is not nil.
func (c *Client) Resume(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: controlPath(queue, key) + "/resume"})
}

// Weight returns the fair-share weight of the tenant key, and where that weight was set.
func (c *Client) Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error) {
	return get[api.KeyWeight](ctx, c, weightPath(queue, key))
}

// SetWeight overrides the fair-share weight of the tenant key. The weight must be above 0 and at most 1000, with at
// most three decimals.
func (c *Client) SetWeight(ctx context.Context, queue, key string, weight float64) (*api.KeyWeight, error) {
	body := map[string]json.Number{"weight": json.Number(strconv.FormatFloat(weight, 'f', -1, 64))}
	return call[api.KeyWeight](ctx, c, request{method: http.MethodPut, path: weightPath(queue, key), json: body})
}

// UnsetWeight removes the override that [Client.SetWeight] made, and returns the weight that now applies.
func (c *Client) UnsetWeight(ctx context.Context, queue, key string) (*api.KeyWeight, error) {
	return call[api.KeyWeight](ctx, c, request{method: http.MethodDelete, path: weightPath(queue, key)})
}

// PurgeRequest selects the waiting jobs that [Client.Purge] removes.
type PurgeRequest struct {
	Queue string
	Key   *string // only this tenant's jobs; nil means all, and "" the jobs without a tenant
	Max   int     // the most jobs to remove in this call; 0 means no limit
	Until uint64  // the Until of the previous response, to continue; 0 starts a new purge
	// Kind selects only the jobs of exactly this kind; nil means all. An empty kind is refused.
	// Each call searches the queue from its start, so use a large Max.
	Kind *string
}

// Purge removes waiting jobs from a queue. Running jobs are not affected. To purge in steps and show progress, set
// r.Max, and call Purge again with the response's Until for as long as the response's More is true.
func (c *Client) Purge(ctx context.Context, r PurgeRequest) (*api.Purged, error) {
	query := url.Values{"max": {formatOptional(r.Max)}}
	if r.Kind != nil {
		query.Set("kind", *r.Kind)
	}
	if r.Until > 0 {
		query.Set("until", strconv.FormatUint(r.Until, 10))
	}
	return call[api.Purged](ctx, c, request{method: http.MethodPost, path: controlPath(r.Queue, r.Key) + "/purge?" + query.Encode()})
}

// Cancel cancels a job by its id or sequence, or all jobs of a tenant or kind. Waiting and delayed jobs are removed.
// Running jobs are revoked: their handlers' contexts end, and their results are ignored.
func (c *Client) Cancel(ctx context.Context, queue string, r api.CancelRequest) (*api.Cancelled, error) {
	return call[api.Cancelled](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/cancel", json: r})
}

// Wake ends the backoff or snooze of the jobs that r selects. They keep their attempts and steps, and obey all limits.
// Sleeping jobs are not woken, nor are delayed jobs without [api.RetryHeader].
func (c *Client) Wake(ctx context.Context, queue string, r api.WakeRequest) (*api.Woken, error) {
	return call[api.Woken](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/wake", json: r})
}

// DashboardLink returns a new link to the agent's dashboard. The browser that opens the link gets an operator's
// permissions.
func (c *Client) DashboardLink(ctx context.Context) (*api.DashboardLink, error) {
	return call[api.DashboardLink](ctx, c, request{method: http.MethodPost, path: "/v1/dashboard"})
}

// controlPath returns the API path of a queue, or of one of its tenants if key is not nil.
func controlPath(queue string, key *string) string {
	if key == nil {
		return queuePath(queue)
	}
	return queuePath(queue) + "/keys/" + url.PathEscape(*key)
}

func weightPath(queue, key string) string { return controlPath(queue, &key) + "/weight" }

func kindPath(queue, kind string) string { return queuePath(queue) + "/kinds/" + url.PathEscape(kind) }
