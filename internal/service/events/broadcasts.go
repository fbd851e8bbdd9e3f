package events

import (
	"context"

	"github.com/fairlead/fairlead/internal/records/topics"
	"github.com/fairlead/fairlead/internal/service/apierror"
)

// Broadcast sends b to the current subscribers of a topic, without storing it. It blocks until NATS has received it.
func (em *Emitter) Broadcast(ctx context.Context, topic string, b topics.Broadcast) error {
	return apierror.Broadcast(em.node.Client.Topics.Publish(ctx, topic, b))
}

// Subscribe returns a subscriber that receives the broadcasts on a topic.
func (em *Emitter) Subscribe(topic string) (*topics.Subscriber, error) {
	s, err := em.node.Client.Topics.Subscribe(topic)
	return s, apierror.Broker(err)
}
