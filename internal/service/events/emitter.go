package events

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/node"
)

// subscriptionTimeout is how long an event waits for a subscription that is being set up.
const subscriptionTimeout = 4 * time.Second

// Emitter stores events and relays broadcasts. It implements [socket.Events], and is safe for
// concurrent use.
type Emitter struct {
	node     *node.Node
	reloaded atomic.Pointer[time.Time] // when the configuration was last replaced; nil before that
}

// New returns an Emitter that uses the connection and the queues of n.
func New(n *node.Node) *Emitter { return &Emitter{node: n} }

// NoteReload records that the configuration was just reloaded. For a short time afterwards, [Emitter.Subscribers] waits
// for new subscriptions to take effect.
func (em *Emitter) NoteReload() { em.reloaded.Store(new(time.Now())) }

// Subscribers returns the definitions of this agent's queues that subscribe to a topic. Just after a reload, it can
// block for up to subscriptionTimeout.
func (em *Emitter) Subscribers(topic string) []config.Queue {
	// After a reload, the group takes a moment to adopt the new definitions. It may never adopt them, so the wait is
	// bounded.
	for at := em.reloaded.Load(); at != nil && time.Since(*at) < subscriptionTimeout && em.hasProposedSubscription(topic); {
		time.Sleep(node.QueuePollInterval)
	}
	return slices.DeleteFunc(em.node.Group.Definitions(), func(q config.Queue) bool { return !q.SubscribesTo(topic) })
}

// hasProposedSubscription reports whether a subscription to the topic is configured but not yet in force. That is the
// case if this agent's configuration subscribes a queue to the topic, but the queue's definition that all agents share
// does not.
func (em *Emitter) hasProposedSubscription(topic string) bool {
	return slices.ContainsFunc(em.node.Settings().Queues, func(q config.Queue) bool {
		if !q.SubscribesTo(topic) {
			return false
		}
		def, _ := em.node.Group.Definition(q.Name)
		return !def.SubscribesTo(topic)
	})
}

// Emit stores one event, whose topic is p.Kind, and blocks until JetStream has confirmed it. It first waits for the
// subscriptions of the given queues to be set up.
func (em *Emitter) Emit(ctx context.Context, p broker.Publication, subscribers []config.Queue) (broker.Receipt, error) {
	if err := em.awaitSubscriptions(p.Kind, subscribers); err != nil {
		return broker.Receipt{}, err
	}
	var queues []string
	for i := range subscribers {
		queues = append(queues, subscribers[i].Name)
	}
	if err := em.node.Client.AdmitJob(&p, queues...); err != nil {
		return broker.Receipt{}, apierror.Emit(err)
	}
	receipt, err := em.node.Client.Emit(ctx, p, subscribers)
	return receipt, apierror.Emit(err)
}

// awaitSubscriptions waits until each queue's subscription to topic is set up, because an event that is stored earlier
// would not reach the queue. It fails after subscriptionTimeout, or if NATS is unreachable.
func (em *Emitter) awaitSubscriptions(topic string, queues []config.Queue) error {
	end := time.Now().Add(subscriptionTimeout)
	for i := range queues {
		for name := queues[i].Name; em.isSubscriptionPending(name, topic); time.Sleep(node.QueuePollInterval) {
			if time.Now().After(end) || !em.node.Client.Connected() {
				return &api.Error{Code: api.CodeBroker, Message: node.WithCause(
					"queue "+name+" subscribes to this topic, but is not set up yet, so the event was not stored; try again", em.node.SetupProblem())}
			}
		}
	}
	return nil
}

// isSubscriptionPending reports whether a queue's definition subscribes to topic, but this agent has not applied that
// subscription yet.
func (em *Emitter) isSubscriptionPending(queue, topic string) bool {
	if applied, ok := em.node.Applied(queue); ok && applied.SubscribesTo(topic) {
		return false
	}
	def, _ := em.node.Group.Definition(queue)
	return def.SubscribesTo(topic)
}

// Retention returns the longest time for which an event can remain stored, or 0 if events are not used. If NATS does
// not answer, it uses the value from the configuration.
func (em *Emitter) Retention(ctx context.Context) time.Duration {
	age, known := em.node.Client.Events().MaxAge(ctx)
	switch cfg := em.node.Settings(); {
	case known:
	case cfg.Events != nil:
		age = cfg.Events.MaxAge
	case cfg.UsesEvents():
		age = config.DefaultEvents().MaxAge
	}
	if age == 0 {
		return 0
	}
	return age + time.Minute // JetStream's timer is not exact
}
