package streams

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// The numbers of NATS subscriptions that an agent needs.
const (
	// agentSubscriptions is the number that an agent needs regardless of its queues. It covers replies and the bucket's
	// watch, and leaves a few for listings and read-ahead.
	agentSubscriptions = 12
	// leaderSubscriptions is the number for each queue that the agent leads: one each for replies, requests and new
	// jobs.
	leaderSubscriptions = 3
	// memberSubscriptions is the number for each queue that the agent does not lead.
	memberSubscriptions = 1
)

// checkSubscriptions returns a message if NATS allows this user fewer subscriptions than an agent with the given number
// of queues needs. NATS has no request that reports the limit, so checkSubscriptions briefly opens the needed number.
// Unless this agent never leads, that number assumes that it leads every queue.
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
