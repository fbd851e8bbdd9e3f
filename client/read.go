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

// Status returns the state of the agent itself.
func (c *Client) Status(ctx context.Context) (*api.AgentStatus, error) {
	return get[api.AgentStatus](ctx, c, "/v1/status")
}

// Workers lists the worker processes that are connected to this agent, with their running jobs. It needs the admin
// socket.
func (c *Client) Workers(ctx context.Context) (*api.WorkerList, error) {
	return get[api.WorkerList](ctx, c, "/v1/workers")
}

// Overview returns a recent snapshot of the agent's status and queues. The snapshot is at most half a second old,
// unless there is a lot of data to collect. Rates appear from the second call on, because the agent starts counting at
// the first call, and stops 10 s after the last.
func (c *Client) Overview(ctx context.Context) (*api.Overview, error) {
	return get[api.Overview](ctx, c, "/v1/overview")
}

// Queues returns all queues of the agent.
func (c *Client) Queues(ctx context.Context) (*api.QueueList, error) {
	return get[api.QueueList](ctx, c, "/v1/queues")
}

// Queue returns the status of one queue, with its levels and its largest tenants. keys limits the number of tenants;
// with 0, the agent chooses the number.
func (c *Client) Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	return get[api.QueueStatus](ctx, c, queuePath(name)+"?keys="+formatOptional(keys))
}

// PeekRequest selects the waiting jobs that [Client.Peek] returns.
type PeekRequest struct {
	Queue    string
	Max      int     // the most jobs to return; with 0, the agent chooses
	Priority string  // only this level: a number or a name; "" means all
	Key      *string // only this tenant; nil means all, and "" the jobs without a tenant
}

// Peek returns waiting jobs without removing them from the queue.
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

// Drain tells the agent to stop delivering jobs, and waits up to wait for the running jobs to be settled. It returns
// true if the drain is over, either because all jobs were settled or because the agent's drain_timeout has passed. The
// call requires the admin socket.
func (c *Client) Drain(ctx context.Context, wait time.Duration) (bool, error) {
	res, _, err := c.do(ctx, request{method: http.MethodPost, path: "/v1/drain?wait=" + wait.String()})
	return err == nil && res.StatusCode != http.StatusAccepted, err
}

// WaitReady blocks until the agent responds, even with an error. It returns an error if ctx ends first. It polls with a
// backoff that grows from 20 ms to half a second.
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

// formatOptional formats n as a query parameter. If n is not positive, it returns "", which selects the agent's
// default.
func formatOptional(n int) string {
	if n <= 0 {
		return ""
	}
	return strconv.Itoa(n)
}
