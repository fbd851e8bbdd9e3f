package agent

import (
	"context"

	"github.com/fairlead/fairlead/agent/internal/nats/topics"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
)

func (e engine) Broadcast(ctx context.Context, topic string, b topics.Broadcast) error {
	return apierror.Broadcast(e.client.Topics.Publish(ctx, topic, b))
}

func (e engine) Subscribe(topic string) (*topics.Subscriber, error) {
	s, err := e.client.Topics.Subscribe(topic)
	return s, apierror.Broker(err)
}
