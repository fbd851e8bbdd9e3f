package events

import (
	"context"

	"github.com/fairlead/fairlead/agent/internal/nats/topics"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
)

func (em *Emitter) Broadcast(ctx context.Context, topic string, b topics.Broadcast) error {
	return apierror.Broadcast(em.node.Client.Topics.Publish(ctx, topic, b))
}

func (em *Emitter) Subscribe(topic string) (*topics.Subscriber, error) {
	s, err := em.node.Client.Topics.Subscribe(topic)
	return s, apierror.Broker(err)
}
