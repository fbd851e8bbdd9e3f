package events

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/config"
)

// subscriptionTimeout is how long an event waits for a subscription that is being set up.
const subscriptionTimeout = 4 * time.Second

// Emitter stores events and relays broadcasts. It implements [socket.Events] and [socket.Topics], and is safe for several goroutines.
type Emitter struct {
	node     *node.Node
	reloaded atomic.Pointer[time.Time] // when the configuration was last replaced; nil before that
}

// New returns the emitter of a node.
func New(n *node.Node) *Emitter { return &Emitter{node: n} }

// NoteReload says that the configuration is being replaced. Events then wait briefly for the subscriptions that it adds.
func (em *Emitter) NoteReload() { em.reloaded.Store(new(time.Now())) }

func (em *Emitter) Subscribers(topic string) []config.Queue {
	// After a reload, the file's definitions take a moment to come into force. They may never do, so the wait is bounded.
	for at := em.reloaded.Load(); at != nil && time.Since(*at) < subscriptionTimeout && em.hasProposedSubscription(topic); {
		time.Sleep(node.QueuePollInterval)
	}
	return slices.DeleteFunc(em.node.Group.Definitions(), func(q config.Queue) bool { return !q.SubscribesTo(topic) })
}

// hasProposedSubscription reports whether the file subscribes a queue to a topic, and the queue's definition in force does not.
func (em *Emitter) hasProposedSubscription(topic string) bool {
	return slices.ContainsFunc(em.node.Settings().Queues, func(q config.Queue) bool {
		if !q.SubscribesTo(topic) {
			return false
		}
		def, _ := em.node.Group.Definition(q.Name)
		return !def.SubscribesTo(topic)
	})
}

func (em *Emitter) Emit(ctx context.Context, p broker.Publication, subscribers []config.Queue) (broker.Receipt, error) {
	if err := em.awaitSubscriptions(p.Kind, subscribers); err != nil {
		return broker.Receipt{}, err
	}
	receipt, err := em.node.Client.Emit(ctx, p, subscribers)
	return receipt, apierror.Emit(err)
}

// awaitSubscriptions waits until the streams of some queues are set up for a topic. An event that was stored earlier would not reach them.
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

func (em *Emitter) isSubscriptionPending(queue, topic string) bool {
	if applied, ok := em.node.Applied(queue); ok && applied.SubscribesTo(topic) {
		return false
	}
	def, _ := em.node.Group.Definition(queue)
	return def.SubscribesTo(topic)
}

// Retention returns for how long a tenant's events can stay stored, or 0 if there are none. The file answers if NATS does not.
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
