package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls of this file are the admin socket's.

// Dead lists a queue's dead letters without their payloads, the oldest first, at most most of them; 0 leaves the number to
// the agent.
func (c *Client) Dead(ctx context.Context, queue string, most int) (*api.DeadList, error) {
	return get[api.DeadList](ctx, c, queuePath(queue)+"/dead?max="+given(most))
}

// DeadPage is Dead with filters. For the next page, pass the answer's Next as q.After.
func (c *Client) DeadPage(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error) {
	query := jobQuery(api.JobQuery{ID: q.ID, Key: q.Key, Kind: q.Kind, Max: q.Max, After: q.After})
	if q.Reason != "" {
		query += "&reason=" + url.QueryEscape(q.Reason)
	}
	return get[api.DeadList](ctx, c, queuePath(queue)+"/dead?"+query)
}

// DeadLetter returns one dead letter with its payload.
func (c *Client) DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error) {
	return get[api.DeadLetter](ctx, c, queuePath(queue)+"/dead/"+strconv.FormatUint(seq, 10))
}

// RetryDead puts dead letters back into their queue. What could not be put back is in the answer; when nothing was, and all
// for the same reason, that is the error.
func (c *Client) RetryDead(ctx context.Context, queue string, r api.DeadRetry) (*api.DeadRetried, error) {
	return call[api.DeadRetried](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/dead/retry", json: r})
}

// DropDead deletes one dead letter.
func (c *Client) DropDead(ctx context.Context, queue string, seq uint64) error {
	return c.remove(ctx, queuePath(queue)+"/dead/"+strconv.FormatUint(seq, 10))
}

// PurgeDead deletes all dead letters of a queue and returns how many.
func (c *Client) PurgeDead(ctx context.Context, queue string) (uint64, error) {
	return c.purgeDead(ctx, queuePath(queue)+"/dead/purge")
}

// PurgeDeadOf is PurgeDead for one tenant, where "" are the messages without a key.
func (c *Client) PurgeDeadOf(ctx context.Context, queue, key string) (uint64, error) {
	return c.purgeDead(ctx, queuePath(queue)+"/dead/purge?key="+url.QueryEscape(key))
}

func (c *Client) purgeDead(ctx context.Context, path string) (uint64, error) {
	out, err := call[api.DeadPurged](ctx, c, request{method: http.MethodPost, path: path})
	if err != nil {
		return 0, err
	}
	return out.Purged, nil
}
