package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/config"
)

// EventWindow is how long the id of an event makes another one a duplicate, unless events are stored for less time.
const EventWindow = 2 * time.Minute

// ErrNoEventStream says that there is no event stream, and that this agent may not create streams.
var ErrNoEventStream = errors.New("the event stream does not exist, and this agent runs with --no-setup. " +
	`To create the stream, run fairlead setup with a configuration that has "subscribe" or "events"`)

// ExpectEvents tells the streams what a file says about the event stream.
func (s *Streams) ExpectEvents(c *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eventBounds = c.Events
}

// usesEvents reports whether the event stream is needed before anybody emits.
func (s *Streams) usesEvents(queues []config.Queue) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.eventBounds != nil || config.AnySubscribes(queues)
}

// eventPlan is the event stream. Agents with other files share it, so its replicas are only ever raised, and only a file with the section
// events changes its bounds. At either bound it drops its oldest events, so that a full subscriber never stops the others.
func (s *Streams) eventPlan() plan {
	s.mu.Lock()
	configured, queues := s.eventBounds, s.queues
	s.mu.Unlock()
	subjects := []string{s.names.EventPrefix() + ">"}
	checkOwnership := func(_ context.Context, have *jetstream.StreamInfo, _ *jetstream.StreamConfig) error {
		if !slices.Equal(have.Config.Subjects, subjects) {
			return fmt.Errorf("a stream with this name exists, but Fairlead did not create it (its subjects are %v). Use another nats.prefix, or remove the stream", have.Config.Subjects)
		}
		return nil
	}
	return plan{name: s.names.EventStream(), adjust: checkOwnership, configure: func(c *jetstream.StreamConfig) {
		bounds := configured
		if len(c.Subjects) == 0 { // it is new
			c.Description, c.Storage = "Fairlead events", jetstream.FileStorage
			if bounds == nil {
				bounds = new(config.DefaultEvents())
			}
		}
		if bounds != nil {
			c.MaxAge, c.MaxBytes, c.Duplicates = bounds.MaxAge, bounds.MaxBytes, min(EventWindow, bounds.MaxAge)
		}
		c.Subjects, c.Discard, c.AllowDirect = subjects, jetstream.DiscardOld, true
		c.Replicas = max(c.Replicas, 1)
		for i := range queues {
			c.Replicas = max(c.Replicas, queues[i].Storage.Replicas)
		}
	}}
}

// EnsureEvents creates the event stream, or brings it to what the file says.
func (s *Streams) EnsureEvents(ctx context.Context) error {
	if !s.Fixed {
		return s.ensure(ctx, s.eventPlan())
	}
	_, err := s.wire.Stream(ctx, s.names.EventStream())
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return ErrNoEventStream
	}
	return err
}

// checkEvents is [Streams.Check] for the event stream.
func (s *Streams) checkEvents(ctx context.Context, queues []config.Queue) []string {
	group := rights.OfEvents(s.names)
	if !config.AnySubscribes(queues) {
		group.List = slices.DeleteFunc(group.List, func(r rights.Right) bool { return r.Leading })
	}
	problems, _ := s.checkStream(ctx, group, s.eventPlan())
	return problems
}
