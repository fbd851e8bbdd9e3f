package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// EventWindow is the deduplication window for event ids. If events are kept for a shorter time, that time is the
// window.
const EventWindow = 2 * time.Minute

// ErrNoEventStream reports that the event stream does not exist, and that this agent may not create streams.
var ErrNoEventStream = errors.New("the event stream does not exist, and this agent runs with --no-setup. " +
	`To create the stream, run fairlead setup with a configuration that has "subscribe" or "events"`)

// ExpectEvents saves the events section of the configuration. Other methods use it later to set up and check the event
// stream.
func (s *Streams) ExpectEvents(c *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eventBounds = c.Events
}

// usesEvents reports whether the event stream must exist before the first event is emitted. That is so if the
// configuration has an events section, or if one of the queues subscribes.
func (s *Streams) usesEvents(queues []config.Queue) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.eventBounds != nil || config.AnySubscribes(queues)
}

// eventPlan returns the desired configuration of the event stream. Agents with other configuration files share this
// stream. So the plan never lowers its number of replicas, and changes its age and size limits only if this agent's
// configuration has an events section.
//
// At either limit the stream drops its oldest events, so that one full queue never blocks the other subscribers.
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
	return plan{name: s.names.EventStream(), size: size{setting: "events.max_bytes"}, shrink: shrinkByDropping, shared: true, adjust: checkOwnership, configure: func(c *jetstream.StreamConfig) {
		bounds := configured
		if len(c.Subjects) == 0 { // the stream is new
			c.Description, c.Storage = "Fairlead events", jetstream.FileStorage
			if bounds == nil {
				bounds = new(config.DefaultEvents())
			}
		}
		if bounds != nil {
			c.MaxAge, c.MaxBytes, c.Duplicates = bounds.MaxAge, bounds.MaxBytes, min(EventWindow, bounds.MaxAge)
		}
		c.Subjects, c.Discard, c.AllowDirect = subjects, jetstream.DiscardOld, true
		c.Replicas = max(c.Replicas, s.MostReplicas(queues))
	}}
}

// EnsureEvents creates the event stream, or updates it to match the configuration. If s.Fixed is set, it only checks
// that the stream exists, and returns [ErrNoEventStream] if it does not.
func (s *Streams) EnsureEvents(ctx context.Context) error {
	if !s.Fixed {
		return s.ensureOnDemand(ctx, s.eventPlan())
	}
	_, err := wire.Roughly(s.wire.Stream(ctx, s.names.EventStream()))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return ErrNoEventStream
	}
	return err
}

// checkEvents returns the problems of the event stream for [Streams.Check]. It skips the leader's rights if no queue
// subscribes.
func (s *Streams) checkEvents(ctx context.Context, queues []config.Queue) []string {
	group := rights.OfEvents(s.names)
	if !config.AnySubscribes(queues) {
		group.List = slices.DeleteFunc(group.List, func(r rights.Right) bool { return r.Leading })
	}
	problems, _ := s.checkStream(ctx, group, s.eventPlan())
	return problems
}
