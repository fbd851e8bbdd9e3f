package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
)

// Delayed returns at most limit delayed messages of a queue, in the order in which they become due. With a limit of 0 the agent
// chooses the number. Only the admin socket has this call.
func (c *Client) Delayed(ctx context.Context, queue string, limit int) (*api.DelayedList, error) {
	return get[api.DelayedList](ctx, c, queuePath(queue)+"/delayed?max="+formatOptional(limit))
}

// CancelDelayed removes a delayed message by the handle that its publish was answered with. An *api.Error with
// unknown_handle means that it is in its queue by now, or about to be, or was cancelled before. Only the admin socket knows
// this call.
func (c *Client) CancelDelayed(ctx context.Context, queue, handle string) error {
	return c.remove(ctx, queuePath(queue)+"/delayed/"+url.PathEscape(handle))
}

// remove deletes what a path names.
func (c *Client) remove(ctx context.Context, path string) error {
	_, _, err := c.do(ctx, request{method: http.MethodDelete, path: path})
	return err
}
