package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls of this file are the admin socket's.

// Dead lists a queue's dead letters without their payloads, the oldest first, at most most of them; 0 leaves the number to
// the agent.
func (c *Client) Dead(ctx context.Context, queue string, limit int) (*api.DeadList, error) {
	return get[api.DeadList](ctx, c, queuePath(queue)+"/dead?max="+formatOptional(limit))
}

// DeadPage is Dead with filters. For the next page, pass the answer's Next as q.After.
func (c *Client) DeadPage(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error) {
	return get[api.DeadList](ctx, c, queuePath(queue)+"/dead?"+encodeDeadQuery(q))
}

// DeadSummary groups the dead letters that q selects by kind and by the first line of their error, ignoring numbers and ids.
// q.Max bounds the groups, and q.After must be empty.
func (c *Client) DeadSummary(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadSummary, error) {
	return get[api.DeadSummary](ctx, c, queuePath(queue)+"/dead/summary?"+encodeDeadQuery(q))
}

// encodeDeadQuery encodes the fields that are set. An agent refuses a filter that it does not know, so an older one never ignores a new filter.
func encodeDeadQuery(q api.DeadQuery) string {
	query := url.Values{}
	for name, value := range map[string]string{
		"id": q.ID, "reason": q.Reason, "kind": q.Kind, "error": q.Error, "group": q.Group, "max": formatOptional(q.Max), "after": q.After,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	for name, t := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if q.Key != nil {
		query.Set("key", *q.Key)
	}
	return query.Encode()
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

// PurgeDeadMatching deletes the dead letters that q selects. With q.Max it deletes at most that many: pass the answer's Next as q.After
// to go on. It refuses a query without a filter, which usually comes from an unset variable; use PurgeDead to delete all.
func (c *Client) PurgeDeadMatching(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadPurged, error) {
	if q == (api.DeadQuery{Max: q.Max, After: q.After}) {
		return nil, errors.New("client: the query has no filter: set one, or use PurgeDead to delete all dead letters")
	}
	return call[api.DeadPurged](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/dead/purge?" + encodeDeadQuery(q)})
}

func (c *Client) purgeDead(ctx context.Context, path string) (uint64, error) {
	out, err := call[api.DeadPurged](ctx, c, request{method: http.MethodPost, path: path})
	if err != nil {
		return 0, err
	}
	return out.Purged, nil
}
