package client

import (
	"context"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
)

// Emit calls [Client.Emit] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Emit(ctx context.Context, topic string, m Message) (api.Emitted, error) {
	c, err := sharedClient()
	if err != nil {
		return api.Emitted{}, err
	}
	return c.Emit(ctx, topic, m)
}

// Emit stores m as an event, and returns once JetStream has confirmed it. Every queue that subscribes to the topic gets
// the event as a job whose Kind is the topic.
//
// Besides Data, m may have Key, ID, Weight, Cost, a lock, ContentType and Headers. The agent refuses the other options.
// For two minutes, another event with the same ID, tenant and topic counts as a duplicate. Emit returns the same errors
// as [Client.Publish].
func (c *Client) Emit(ctx context.Context, topic string, m Message) (api.Emitted, error) {
	if topic == "" {
		return api.Emitted{}, &api.Error{Code: api.CodeBadRequest, Message: "an event needs a topic, such as orders.created"}
	}
	return postMessage[api.Emitted](ctx, c, "/v1/events/"+url.PathEscape(topic), &m)
}
