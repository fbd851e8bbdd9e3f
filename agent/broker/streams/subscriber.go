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

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// A queue's subscription is one source that reads the event stream, with a transform for each pattern. One source keeps a tenant's
// events in order across patterns, and has one position. It starts at a sequence, never at a time: JetStream would look the time up
// again after a restart. To JetStream, other patterns are another source, so a change has to say where that one starts.

const (
	// subscriptionKey, in the metadata of a queue's stream, holds the sequence at which its subscription starts. An older agent removes
	// the source, which it does not know, but leaves this.
	subscriptionKey = "fairlead.subscribed"
	// maxCopySearch bounds the search for the newest copy among the messages that the journal does not reflect yet.
	maxCopySearch = 256
)

// subscriptionOf returns the source that is a stream's subscription, or nil.
func subscriptionOf(c *jetstream.StreamConfig) *jetstream.StreamSource {
	for _, source := range c.Sources {
		if len(source.SubjectTransforms) > 0 && names.IsSubscriptionLabel(source.SubjectTransforms[0].Source) {
			return source
		}
	}
	return nil
}

// newSubscription returns a source for a queue's patterns, which starts with the event at a sequence.
func (s *Streams) newSubscription(q *config.Queue, start uint64) *jetstream.StreamSource {
	to := s.names.SubjectPrefix(q.Name) + names.NoPriority + "."
	list := []jetstream.SubjectTransformConfig{{Source: s.names.SubscriptionLabel(time.Now()), Destination: to + names.Unkeyed}}
	for _, pattern := range q.SubscriptionPatterns() {
		list = append(list, jetstream.SubjectTransformConfig{Source: s.names.EventFilter(pattern), Destination: to + "{{wildcard(1)}}"})
	}
	return &jetstream.StreamSource{Name: s.names.EventStream(), OptStartSeq: start, SubjectTransforms: list}
}

// hasPatterns reports whether a subscription, which may be nil, has the patterns of a definition.
func (s *Streams) hasPatterns(source *jetstream.StreamSource, q *config.Queue) bool {
	return source != nil && slices.Equal(source.SubjectTransforms[1:], s.newSubscription(q, 0).SubjectTransforms[1:])
}

// setSources gives a queue's stream the sources and the subscription of its definition. A new subscription starts at next.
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

// subscribeAt gives a stream a new subscription in place of any other.
func (s *Streams) subscribeAt(c *jetstream.StreamConfig, q *config.Queue, start uint64) {
	old := subscriptionOf(c)
	c.Sources = slices.DeleteFunc(slices.Clone(c.Sources), func(source *jetstream.StreamSource) bool { return source == old })
	c.Sources = append(c.Sources, s.newSubscription(q, start))
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	metadata[subscriptionKey] = strconv.FormatUint(start, 10)
	c.Metadata = metadata
}

// prepareSubscription returns the sequence that the next event will get. It creates the event stream if that is missing.
//
// Call it before looking at the queue's stream. If that has no subscription then, no agent has had one when this sequence was read, so
// agents that subscribe at the same time skip no event of each other's.
func (s *Streams) prepareSubscription(ctx context.Context) (uint64, error) {
	if err := s.EnsureEvents(ctx); err != nil {
		return 0, err
	}
	return s.readNextEventSeq(ctx)
}

func (s *Streams) readNextEventSeq(ctx context.Context) (uint64, error) {
	info, err := s.wire.Info(ctx, s.names.EventStream(), "", 0)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq + 1, nil
}

// continueSubscription moves the start of a changed subscription back to the first event that the earlier one has not copied. It also
// restarts a subscription whose event stream was created again with lower sequences, because JetStream would wait for the old ones.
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

// firstUncopied returns the first event of a subscription from a sequence on, or next if there is none before that. After an error it
// returns from, which loses nothing.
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

// newestCopied returns the sequence of the newest event that is known to have been copied into a queue, or 0. A result that is too low
// does no harm, because the leader drops repeated copies.
func (s *Streams) newestCopied(ctx context.Context, queue string, have *jetstream.StreamInfo) (newest uint64) {
	for _, source := range have.Sources { // servers before 2.15 do not say
		if len(source.SubjectTransforms) > 0 && names.IsSubscriptionLabel(source.SubjectTransforms[0].Source) {
			newest = source.Seq
		}
	}
	// The journal is read last, because the leader records a copy there before it removes it.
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

// SubscriptionStart returns the sequence of the event at which a queue's subscription starts. It is 0 if the queue's stream does not
// have the patterns of the definition.
func (s *Streams) SubscriptionStart(ctx context.Context, q *config.Queue) (uint64, error) {
	stream, err := s.wire.Stream(ctx, s.names.Stream(q.Name))
	if err != nil {
		return 0, err
	}
	if source := subscriptionOf(&stream.CachedInfo().Config); s.hasPatterns(source, q) {
		return source.OptStartSeq, nil
	}
	return 0, nil
}

// subscriptionProblem says what keeps a queue from getting its events, or returns "". [Streams.Ensure] repairs most causes.
func (s *Streams) subscriptionProblem(ctx context.Context, q *config.Queue, info *jetstream.StreamInfo) string {
	prefix := fmt.Sprintf("queue %s does not get its events: ", q.Name)
	source := subscriptionOf(&info.Config)
	if !s.hasPatterns(source, q) {
		return prefix + `the queue's stream is not set up for the topics in the "subscribe" setting. Run fairlead setup, and upgrade any agent older than 0.5.0`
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

// KeepSubscribed repairs the subscription of a queue if this agent may, and returns what is still wrong with it, or "".
func (s *Streams) KeepSubscribed(ctx context.Context, q config.Queue) (string, error) {
	if len(q.Subscribe) == 0 {
		return "", nil
	}
	for repaired := s.Fixed; ; repaired = true {
		stream, err := s.wire.Stream(ctx, s.names.Stream(q.Name))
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
