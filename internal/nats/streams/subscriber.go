package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A queue's event subscription is a single JetStream source that reads the event stream, with one subject transform for
// each topic pattern. A single source keeps a tenant's events in order across patterns, and has one read position. It
// starts at a sequence, never at a time, because JetStream would look the time up again after a restart. JetStream
// treats a source with different patterns as a new source, so a change of patterns must set the start sequence.

const (
	// subscriptionKey is the key in a job stream's metadata that holds the sequence at which the queue's event
	// subscription starts. It outlasts a removal of the subscription's source.
	subscriptionKey = "fairlead.subscribed"
	// maxCopySearch limits how many of a queue's newest jobs are read to find the last copied event, which the journal
	// may not record yet.
	maxCopySearch = 256
)

// subscriptionOf returns a queue's event subscription, which is the entry in its job stream's sources that copies from
// the event stream. It returns nil if there is none.
func subscriptionOf(c *jetstream.StreamConfig) *jetstream.StreamSource {
	for _, source := range c.Sources {
		if len(source.SubjectTransforms) > 0 && names.IsSubscriptionLabel(source.SubjectTransforms[0].Source) {
			return source
		}
	}
	return nil
}

// newSubscription returns a JetStream source that copies events into a queue. It copies the events whose topics match
// the queue's patterns, beginning at the given sequence.
func (s *Streams) newSubscription(q *config.Queue, start uint64) *jetstream.StreamSource {
	to := s.names.SubjectPrefix(q.Name) + names.NoPriority + "."
	list := []jetstream.SubjectTransformConfig{{Source: s.names.SubscriptionLabel(time.Now()), Destination: to + names.Unkeyed}}
	for _, pattern := range q.SubscriptionPatterns() {
		list = append(list, jetstream.SubjectTransformConfig{Source: s.names.EventFilter(pattern), Destination: to + "{{wildcard(1)}}"})
	}
	return &jetstream.StreamSource{Name: s.names.EventStream(), OptStartSeq: start, SubjectTransforms: list}
}

// hasPatterns reports whether an existing event subscription has exactly the topic patterns that the queue's definition
// lists. It returns false for a nil subscription.
func (s *Streams) hasPatterns(source *jetstream.StreamSource, q *config.Queue) bool {
	return source != nil && slices.Equal(source.SubjectTransforms[1:], s.newSubscription(q, 0).SubjectTransforms[1:])
}

// setSources sets the sources in a job stream's configuration to match the queue's definition, including the source
// that subscribes to events. A new or changed subscription starts at the event with the given sequence.
func (s *Streams) setSources(c *jetstream.StreamConfig, q *config.Queue, next uint64) {
	subscription := subscriptionOf(c)
	c.Sources = mergeSources(c.Sources, sourcesOf(s.names, *q))
	switch {
	case len(q.Subscribe) == 0:
		if c.Metadata[subscriptionKey] != "" {
			c.Metadata = maps.Clone(c.Metadata)
			delete(c.Metadata, subscriptionKey)
		}
	case s.hasPatterns(subscription, q):
		c.Sources = append(c.Sources, subscription)
	default:
		s.subscribeAt(c, q, next)
	}
}

// subscribeAt replaces any event subscription in a job stream's configuration with a new one that begins at the given
// sequence. It also records that sequence in the stream's metadata.
func (s *Streams) subscribeAt(c *jetstream.StreamConfig, q *config.Queue, start uint64) {
	old := subscriptionOf(c)
	c.Sources = slices.DeleteFunc(slices.Clone(c.Sources), func(source *jetstream.StreamSource) bool { return source == old })
	c.Sources = append(c.Sources, s.newSubscription(q, start))
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	metadata[subscriptionKey] = strconv.FormatUint(start, 10)
	c.Metadata = metadata
}

// prepareSubscription sets up the event stream, and returns the sequence that the next event will get. A new
// subscription starts at that sequence.
//
// Call it before reading the queue's job stream. If the job stream then turns out to have no subscription, it had none
// when the sequence was read either. So even if several agents subscribe the queue concurrently, none of them skips an
// event that was emitted after the queue was subscribed.
func (s *Streams) prepareSubscription(ctx context.Context) (uint64, error) {
	if err := s.EnsureEvents(ctx); err != nil {
		return 0, err
	}
	return s.readNextEventSeq(ctx)
}

// readNextEventSeq returns the sequence that the next event in the event stream will get.
func (s *Streams) readNextEventSeq(ctx context.Context) (uint64, error) {
	info, err := s.wire.Info(ctx, s.names.EventStream(), "", 0)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq + 1, nil
}

// continueSubscription adjusts the wanted configuration of a job stream, so that the queue's existing event
// subscription misses no events. The last argument is the sequence that the next event will get. There are two cases:
//
//   - The topic patterns have changed. The new subscription then starts at the first event that the old one has not
//     copied.
//   - The event stream was recreated with lower sequences. The subscription then restarts from the beginning, because
//     JetStream would otherwise wait for the old sequences.
func (s *Streams) continueSubscription(ctx context.Context, q *config.Queue, have *jetstream.StreamInfo, want *jetstream.StreamConfig, next uint64) error {
	start, _ := strconv.ParseUint(have.Config.Metadata[subscriptionKey], 10, 64)
	if len(q.Subscribe) == 0 || start == 0 {
		return nil
	}
	if start > next { // another agent may have subscribed since next was read
		end, err := s.readNextEventSeq(ctx)
		if err != nil {
			return err
		}
		if start > end {
			s.log.Warn("the event stream was created again with lower sequences; the queue reads it from its beginning", "queue", q.Name)
			s.subscribeAt(want, q, 1)
			return nil
		}
	}
	old := subscriptionOf(&have.Config)
	if s.hasPatterns(old, q) {
		return nil
	}
	from := min(max(start, s.newestCopied(ctx, q.Name, have)+1), next)
	if old != nil {
		from = s.firstUncopied(ctx, old, from, next)
	}
	s.subscribeAt(want, q, from)
	return nil
}

// firstUncopied returns the sequence of the first event that an event subscription would copy, searching from the first
// given sequence up to the second. If there is no such event, it returns the end of that range. After a read error it
// returns the start of the range, so that the caller skips no event.
func (s *Streams) firstUncopied(ctx context.Context, source *jetstream.StreamSource, from, next uint64) uint64 {
	for _, transform := range source.SubjectTransforms[1:] {
		event, err := s.wire.Read(ctx, source.Name, wire.Look{Seq: from, Filter: transform.Source})
		if err != nil {
			return from
		}
		if event != nil {
			next = min(next, event.Seq)
		}
	}
	return next
}

// newestCopied returns the sequence of the newest event that is known to have been copied into a queue, or 0. A result
// that is too low is harmless, because the leader drops repeated copies.
func (s *Streams) newestCopied(ctx context.Context, queue string, have *jetstream.StreamInfo) (newest uint64) {
	for _, source := range have.Sources { // servers before 2.15 do not report the position
		if len(source.SubjectTransforms) > 0 && names.IsSubscriptionLabel(source.SubjectTransforms[0].Source) {
			newest = source.Seq
		}
	}
	// Read the journal last, because the leader records a copied event there before it deletes the job.
	first := max(have.State.FirstSeq, have.State.LastSeq-min(have.State.LastSeq, maxCopySearch), 1)
	for seq := have.State.LastSeq; newest == 0 && seq >= first; seq-- {
		m, err := s.wire.ReadAtLeader(ctx, have.Config.Name, wire.Look{Seq: seq})
		if err != nil {
			break
		}
		if m != nil && headers.OriginOf(m.Header).Event {
			newest = headers.OriginOf(m.Header).Seq
		}
	}
	if state, err := s.readJournal(ctx, queue); err == nil {
		newest = max(newest, state.Sources.Positions[journal.Subscription].Seq)
	}
	return newest
}

// SubscriptionStart returns the sequence of the event at which a queue's subscription starts. It returns 0 if the
// queue's job stream is not subscribed to the patterns of q.
func (s *Streams) SubscriptionStart(ctx context.Context, q *config.Queue) (uint64, error) {
	stream, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(q.Name)))
	if err != nil {
		return 0, err
	}
	if source := subscriptionOf(&stream.CachedInfo().Config); s.hasPatterns(source, q) {
		return source.OptStartSeq, nil
	}
	return 0, nil
}

// subscriptionProblem returns a message that explains why a queue does not receive its events, or "" if it finds no
// problem. info describes the queue's job stream. [Streams.Ensure] repairs most causes.
func (s *Streams) subscriptionProblem(ctx context.Context, q *config.Queue, info *jetstream.StreamInfo) string {
	prefix := fmt.Sprintf("queue %s does not get its events: ", q.Name)
	source := subscriptionOf(&info.Config)
	if !s.hasPatterns(source, q) {
		return prefix + `the queue's stream is not set up for the topics in the "subscribe" setting. Run fairlead setup`
	}
	end, err := s.readNextEventSeq(ctx)
	switch {
	case errors.Is(err, wire.ErrStreamMissing):
		return prefix + "the stream " + source.Name + " does not exist; run fairlead setup"
	case err == nil && source.OptStartSeq > end:
		return prefix + "the stream " + source.Name + " was created again, and now numbers its events lower than the queue expects. Run fairlead setup"
	}
	for _, have := range info.Sources {
		if have.Name == source.Name && have.Error != nil {
			return prefix + have.Error.Description + "; NATS keeps trying"
		}
	}
	return ""
}

// KeepSubscribed checks a queue's event subscription, and repairs it if this agent is allowed to change streams. It
// returns a message about any problem that remains, or "".
func (s *Streams) KeepSubscribed(ctx context.Context, q config.Queue) (string, error) {
	if len(q.Subscribe) == 0 {
		return "", nil
	}
	for repaired := s.Fixed; ; repaired = true {
		stream, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(q.Name)))
		if err != nil {
			return "", err
		}
		problem := s.subscriptionProblem(ctx, &q, stream.CachedInfo())
		if problem == "" || repaired {
			return problem, nil
		}
		if err := s.Ensure(ctx, q); err != nil {
			return problem + " (" + err.Error() + ")", nil
		}
	}
}
