package agent

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/nats/eventstream"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

const (
	// subscriberPatience is how long an event waits for a subscription that is being set up.
	subscriberPatience = 4 * time.Second
	// measurementWait bounds one measurement of the event stream or of a queue's lag.
	measurementWait = 10 * time.Second
)

func (e engine) Subscribers(topic string) []config.Queue {
	// After a reload, the file's definitions take a moment to come into force. They may never do, so the wait is bounded.
	for at := e.reloaded.Load(); at != nil && time.Since(*at) < subscriberPatience && e.proposesSubscription(topic); {
		time.Sleep(newQueuePoll)
	}
	return slices.DeleteFunc(e.group.Definitions(), func(q config.Queue) bool { return !q.SubscribesTo(topic) })
}

// proposesSubscription reports whether the file subscribes a queue to a topic, and the queue's definition in force does not.
func (a *Agent) proposesSubscription(topic string) bool {
	return slices.ContainsFunc(a.settings().Queues, func(q config.Queue) bool {
		if !q.SubscribesTo(topic) {
			return false
		}
		def, _ := a.group.Definition(q.Name)
		return !def.SubscribesTo(topic)
	})
}

func (e engine) Emit(ctx context.Context, p broker.Publication, subscribers []config.Queue) (broker.Receipt, error) {
	if err := e.awaitSubscriptions(p.Kind, subscribers); err != nil {
		return broker.Receipt{}, err
	}
	receipt, err := e.client.Emit(ctx, p, subscribers)
	return receipt, apierror.Emit(err)
}

// awaitSubscriptions waits until the streams of some queues are set up for a topic. An event that was stored earlier would not reach them.
func (a *Agent) awaitSubscriptions(topic string, queues []config.Queue) error {
	end := time.Now().Add(subscriberPatience)
	for i := range queues {
		for name := queues[i].Name; a.awaitsSubscription(name, topic); time.Sleep(newQueuePoll) {
			if time.Now().After(end) || !a.client.Connected() {
				return &api.Error{Code: api.CodeBroker, Message: withCause(
					"queue "+name+" subscribes to this topic, but is not set up yet, so the event was not stored; try again", *a.warn.Load())}
			}
		}
	}
	return nil
}

func (a *Agent) awaitsSubscription(queue, topic string) bool {
	if applied, ok := a.applied.Load(queue); ok && applied.(*config.Queue).SubscribesTo(topic) {
		return false
	}
	def, _ := a.group.Definition(queue)
	return def.SubscribesTo(topic)
}

// ensureEvents sets the event stream up for a file that has the section events. Other files get it with their first subscriber or event.
func (d *definer) ensureEvents(ctx context.Context) error {
	cfg := d.a.settings()
	d.a.client.Streams.ExpectEvents(cfg)
	if cfg.Events == nil || d.a.o.NoSetup || *cfg.Events == d.events {
		return nil
	}
	err := d.a.client.Streams.EnsureEvents(ctx)
	if err == nil {
		d.events = *cfg.Events
	}
	return err
}

// watchSubscriptions measures the lag of the subscribing queues that this agent leads, until it stops.
func (a *Agent) watchSubscriptions() {
	meters, stream := map[string]*eventstream.Meter{}, a.client.Events()
	for pause := eventstream.Interval(0); ; {
		select {
		case <-time.After(pause):
		case <-a.background.Done():
			return
		}
		led, positions := a.ledSubscribers(meters)
		if len(led) == 0 {
			continue
		}
		info, err := stream.Describe(a.background)
		if err != nil {
			continue // lookAtSources reports a missing stream
		}
		pause = eventstream.Interval(info.Config.MaxAge)
		for i, def := range led {
			ctx, cancel := context.WithTimeout(a.background, measurementWait)
			if err := meters[def.Name].Measure(ctx, stream, def, positions[i], info); err != nil && a.background.Err() == nil {
				a.throttled.Warn("the lag of a queue behind its events cannot be measured, so status shows an outdated value", "queue", def.Name, "error", err)
			}
			cancel()
		}
	}
}

// ledSubscribers returns the subscribing queues that this agent leads, and their positions. Other queues lose their meters.
func (a *Agent) ledSubscribers(meters map[string]*eventstream.Meter) (led []*config.Queue, positions []journal.SourcePosition) {
	a.applied.Range(func(_, value any) bool { // order does not matter: the queues are independent
		def := value.(*config.Queue)
		position, ok := journal.SourcePosition{}, len(def.Subscribe) > 0
		if ok {
			position, ok = a.seat(def.Name).EventPosition()
		}
		if !ok {
			if len(def.Subscribe) == 0 || !a.seat(def.Name).Position().Leads { // a leader whose scan is behind keeps what it has yet to check
				delete(meters, def.Name)
			}
			return true
		}
		if meters[def.Name] == nil {
			meters[def.Name] = new(eventstream.Meter)
		}
		meters[def.Name].AddPauses(a.seat(def.Name).EventPauses())
		led, positions = append(led, def), append(positions, position)
		return true
	})
	return led, positions
}

// subscription returns the status of a queue's subscription, and the warnings about it. It returns nil if the queue has none.
func (a *Agent) subscription(def *config.Queue) (*api.Subscription, []string) {
	if len(def.Subscribe) == 0 {
		return nil, nil
	}
	report, now := a.client.Events().Report(def.Name), time.Now()
	return new(report.Status(def.Name, def.Subscribe, now)), report.Warnings(def.Name, now)
}

// describeSubscriptions adds the subscriptions of all queues to the agent's status.
func (a *Agent) describeSubscriptions(s *api.AgentStatus) {
	for _, def := range a.group.Definitions() {
		if subscription, warnings := a.subscription(&def); subscription != nil {
			s.Subscriptions, s.Warnings = append(s.Subscriptions, *subscription), append(s.Warnings, warnings...)
		}
	}
}

// eventsStay returns for how long a tenant's events can stay stored, or 0 if there are none. The file answers if NATS does not.
func (a *Agent) eventsStay(ctx context.Context) time.Duration {
	age, known := a.client.Events().MaxAge(ctx)
	switch cfg := a.settings(); {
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
