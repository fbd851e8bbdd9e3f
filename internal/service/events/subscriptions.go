package events

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/records/eventstream"
)

// measurementTimeout is the timeout for measuring how far one queue lags behind the event stream.
const measurementTimeout = 10 * time.Second

// WatchSubscriptions periodically measures how far queues lag behind the events that they subscribe to. It covers only
// the queues that this agent leads. It blocks until the agent stops.
func (em *Emitter) WatchSubscriptions() {
	meters, stream := map[string]*eventstream.Meter{}, em.node.Client.Events()
	for pause := eventstream.Interval(0); ; {
		select {
		case <-time.After(pause):
		case <-em.node.Life.Done():
			return
		}
		led, positions := em.ledSubscribers(meters)
		if len(led) == 0 {
			continue
		}
		info, err := stream.Describe(em.node.Life)
		if err != nil {
			continue // the reconciler reports a missing stream
		}
		pause = eventstream.Interval(info.Config.MaxAge)
		for i, def := range led {
			ctx, cancel := context.WithTimeout(em.node.Life, measurementTimeout)
			if err := meters[def.Name].Measure(ctx, stream, def, positions[i], info); err != nil && em.node.Life.Err() == nil {
				em.node.Throttled.Warn("the lag of a queue behind its events cannot be measured, so status shows an outdated value", "queue", def.Name, "error", err)
			}
			cancel()
		}
	}
}

// ledSubscribers returns the queues that subscribe to events and are led by this agent, with each queue's position in
// the event stream. It also updates the given map of lag meters. It adds a meter for each new queue, and deletes the
// meter of a queue that no longer subscribes or has another leader.
func (em *Emitter) ledSubscribers(meters map[string]*eventstream.Meter) (led []*config.Queue, positions []journal.SourcePosition) {
	for def := range em.node.AllApplied() { // order does not matter: the queues are independent
		position, ok := journal.SourcePosition{}, len(def.Subscribe) > 0
		if ok {
			position, ok = em.node.Member(def.Name).EventPosition()
		}
		if !ok {
			// A leader that is still scanning its stream keeps the meter, which has positions left to check.
			if len(def.Subscribe) == 0 || !em.node.Member(def.Name).Position().Leads {
				delete(meters, def.Name)
			}
			continue
		}
		if meters[def.Name] == nil {
			meters[def.Name] = new(eventstream.Meter)
		}
		meters[def.Name].AddPauses(em.node.Member(def.Name).EventPauses())
		led, positions = append(led, def), append(positions, position)
	}
	return led, positions
}

// SubscriptionStatus returns the status of a queue's event subscription, and any warnings about it. It returns nil if
// the queue subscribes to no topic.
func (em *Emitter) SubscriptionStatus(def *config.Queue) (*api.Subscription, []string) {
	if len(def.Subscribe) == 0 {
		return nil, nil
	}
	report, now := em.node.Client.Events().Report(def.Name), time.Now()
	return new(report.Status(def.Name, def.Subscribe, now)), report.Warnings(def.Name, now)
}

// DescribeSubscriptions adds the subscriptions of all queues to the agent's status.
func (em *Emitter) DescribeSubscriptions(s *api.AgentStatus) {
	for _, def := range em.node.Group.Definitions() {
		if subscription, warnings := em.SubscriptionStatus(&def); subscription != nil {
			s.Subscriptions, s.Warnings = append(s.Subscriptions, *subscription), append(s.Warnings, warnings...)
		}
	}
}
