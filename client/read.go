package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Status returns the agent's own state.
func (c *Client) Status(ctx context.Context) (*api.AgentStatus, error) {
	return get[api.AgentStatus](ctx, c, "/v1/status")
}

// Overview returns all that the agent has to show, as it was a moment ago: at most half a second, or longer where there is
// much to look at. Rates need two calls: the agent begins to count with the first one, and stops 10 s after the last one.
func (c *Client) Overview(ctx context.Context) (*api.Overview, error) {
	return get[api.Overview](ctx, c, "/v1/overview")
}

// Queues returns all queues of the agent.
func (c *Client) Queues(ctx context.Context) (*api.QueueList, error) {
	return get[api.QueueList](ctx, c, "/v1/queues")
}

// Queue returns one queue with its levels and its largest keys, at most keys of them; 0 leaves the number to the agent.
func (c *Client) Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	return get[api.QueueStatus](ctx, c, queuePath(name)+"?keys="+formatOptional(keys))
}

// PeekRequest says which waiting messages to look at.
type PeekRequest struct {
	Queue    string
	Max      int     // 0 leaves the number to the agent
	Priority string  // only this level: a number or a name; "" means all
	Key      *string // only this key; nil means all, "" the messages without a key
}

// Peek returns waiting messages without taking them.
func (c *Client) Peek(ctx context.Context, r PeekRequest) (*api.PeekList, error) {
	query := url.Values{"max": {formatOptional(r.Max)}}
	if r.Priority != "" {
		query.Set("priority", r.Priority)
	}
	if r.Key != nil {
		query.Set("key", *r.Key)
	}
	return get[api.PeekList](ctx, c, queuePath(r.Queue)+"/peek?"+query.Encode())
}

// Drain asks the agent to take no more work, and waits until its apps have settled theirs, at most for wait. It
// reports whether the agent has stopped waiting: all was settled, or its drain_timeout has passed. Only the admin socket knows this call.
func (c *Client) Drain(ctx context.Context, wait time.Duration) (bool, error) {
	res, _, err := c.do(ctx, request{method: http.MethodPost, path: "/v1/drain?wait=" + wait.String()})
	return err == nil && res.StatusCode != http.StatusAccepted, err
}

// WaitReady returns when the socket answers, whatever it says, or when ctx ends. It asks again every 20 ms at first,
// later every half second.
func (c *Client) WaitReady(ctx context.Context) error {
	var last error
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err := c.Status(attempt)
		cancel()
		if answered := (*api.Error)(nil); err == nil || errors.As(err, &answered) {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if sleep(ctx, pause); ctx.Err() != nil {
			return fmt.Errorf("%w (%w)", last, context.Cause(ctx))
		}
	}
}

// formatOptional writes the value of a parameter that is left to the agent if it is 0.
func formatOptional(n int) string {
	if n <= 0 {
		return ""
	}
	return strconv.Itoa(n)
}
