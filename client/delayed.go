package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
)

// Delayed returns up to limit of a queue's delayed jobs, in the order in which they become due. With a limit of 0, the
// agent chooses the number. The call requires the admin socket.
func (c *Client) Delayed(ctx context.Context, queue string, limit int) (*api.DelayedList, error) {
	return get[api.DelayedList](ctx, c, queuePath(queue)+"/delayed?max="+formatOptional(limit))
}

// CancelDelayed removes a delayed job. handle is the value that Publish returned for the job. An *api.Error with the
// code unknown_handle means that the job has entered its queue, is about to enter it, or was already cancelled. The
// call requires the admin socket.
func (c *Client) CancelDelayed(ctx context.Context, queue, handle string) error {
	return c.remove(ctx, queuePath(queue)+"/delayed/"+url.PathEscape(handle))
}

// remove sends a DELETE request for path.
func (c *Client) remove(ctx context.Context, path string) error {
	_, _, err := c.do(ctx, request{method: http.MethodDelete, path: path})
	return err
}
