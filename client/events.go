package client

import (
	"context"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
)

// Emit is Client.Emit with the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Emit(ctx context.Context, topic string, m Message) (api.Emitted, error) {
	c, err := sharedClient()
	if err != nil {
		return api.Emitted{}, err
	}
	return c.Emit(ctx, topic, m)
}

// Emit stores m as an event, and returns once JetStream has confirmed it. Every queue that subscribes to the topic gets it as a job whose
// Kind is the topic.
//
// Besides Data, m may have Key, ID, Weight, Cost, a lock, ContentType and Headers; the agent refuses the other options. An ID makes
// another event of the same tenant and topic a duplicate for two minutes. The errors are those of [Client.Publish].
func (c *Client) Emit(ctx context.Context, topic string, m Message) (api.Emitted, error) {
	if topic == "" {
		return api.Emitted{}, &api.Error{Code: api.CodeBadRequest, Message: "an event needs a topic, such as orders.created"}
	}
	return postMessage[api.Emitted](ctx, c, "/v1/events/"+url.PathEscape(topic), &m)
}
