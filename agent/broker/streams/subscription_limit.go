package streams

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// The subscriptions that an agent needs.
const (
	// agentSubscriptions covers answers and the bucket's watch, and leaves a few for listings and for reading ahead.
	agentSubscriptions = 12
	// leaderSubscriptions is the number for each queue that it leads: answers, requests and new messages.
	leaderSubscriptions = 3
	// memberSubscriptions is the number for any other queue.
	memberSubscriptions = 1
)

// checkSubscriptions returns a sentence if NATS allows this identity fewer subscriptions than an agent with so many queues needs. No
// request tells that limit, so it subscribes that often for a moment. Any agent that may lead can come to lead all queues.
func (s *Streams) checkSubscriptions(ctx context.Context, queues int) string {
	needed := agentSubscriptions + leaderSubscriptions*queues
	if s.Follows {
		needed = agentSubscriptions + memberSubscriptions*queues
	}
	nc, refused := s.wire.NC.Current(), s.wire.WatchSubscriptions()
	for range needed - nc.NumSubscriptions() {
		sub, err := nc.SubscribeSync(nc.NewInbox())
		if err != nil {
			return "the NATS limit of subscriptions cannot be checked: " + err.Error()
		}
		defer func() { _ = sub.Unsubscribe() }()
	}
	if err := nc.FlushWithContext(ctx); err != nil {
		return "the NATS limit of subscriptions cannot be checked: " + err.Error()
	}
	if refused() {
		return fmt.Sprintf("an agent with these queues needs %d subscriptions, but NATS allows fewer: raise %s", needed, wire.SubscriptionLimit)
	}
	return ""
}
