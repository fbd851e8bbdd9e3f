package streams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A queue's sources are JetStream stream sources. The server reads the other stream, rewrites each message's subject, and
// stores the message in the queue's job stream. Agents only write the stream's configuration. A source subject that ends
// in > becomes several transforms, because a transform cannot drop the tokens that > matches:
//
//	events.*.>  ──>  events.*.*      to  fl.q.orders.p1.{{wildcard(1)}}
//	                 events.*.*.*    to  fl.q.orders.p1.{{wildcard(1)}}
//	                 …
//	                 events.*.*.*.*.*.*.*.*.>  to  fl.q.orders.p1.{{wildcard(1)}}.>    the tokens after the tenant are ignored

// tailTokens is the largest number of tokens that a trailing > in a source's subject can match without those tokens
// appearing in the job's subject.
const tailTokens = 8

// sourcesOf converts the sources in a queue's definition to JetStream stream sources.
func sourcesOf(n names.Names, q config.Queue) []*jetstream.StreamSource {
	var list []*jetstream.StreamSource
	for _, s := range q.Sources {
		to := n.SubjectPrefix(q.Name) + names.NoPriority
		if s.Priority != nil {
			to = n.SubjectPrefix(q.Name) + names.Class(*s.Priority)
		}
		list = append(list, &jetstream.StreamSource{
			Name: s.Stream,
			// Start at the source's oldest message. Otherwise a queue that has held a message before would get only the
			// messages that are newer than that one.
			OptStartSeq:       1,
			SubjectTransforms: transforms(s.Subject, to+"."+sourceKey(s)),
		})
	}
	return list
}

// sourceKey returns the subject token that gives a tenant to the messages copied from a source stream. If the tenant
// comes from the original subject, the token is a reference to a wildcard in that subject. Otherwise it is the source's
// fixed tenant key, encoded.
func sourceKey(s config.Source) string {
	if w := s.Wildcard(); w > 0 {
		return fmt.Sprintf("{{wildcard(%d)}}", w)
	}
	token, _ := names.EncodeKey(s.Key) // the configuration was validated
	return token
}

// transforms returns the JetStream subject transforms that map every subject matching a pattern to one destination
// subject. A pattern that ends in ">" needs several transforms, because a transform cannot drop the tokens that ">"
// matches.
func transforms(subject, to string) []jetstream.SubjectTransformConfig {
	head, open := strings.CutSuffix(subject, ">")
	if !open {
		return []jetstream.SubjectTransformConfig{{Source: subject, Destination: to}}
	}
	list := make([]jetstream.SubjectTransformConfig, 0, tailTokens+1)
	for range tailTokens {
		list = append(list, jetstream.SubjectTransformConfig{Source: head + "*", Destination: to})
		head += "*."
	}
	return append(list, jetstream.SubjectTransformConfig{Source: head + ">", Destination: to + ".>"})
}

// sameSource reports whether JetStream treats a and b as the same source, and so keeps its read position.
func sameSource(a, b *jetstream.StreamSource) bool {
	return a.Name == b.Name && a.FilterSubject == b.FilterSubject && a.External == nil && b.External == nil &&
		slices.Equal(a.SubjectTransforms, b.SubjectTransforms)
}

// mergeSources returns the wanted list of stream sources, but reuses the existing entry for each source that the stream
// already has. Those sources therefore keep their state.
func mergeSources(have, want []*jetstream.StreamSource) []*jetstream.StreamSource {
	for i, w := range want {
		if known := slices.IndexFunc(have, func(h *jetstream.StreamSource) bool { return sameSource(h, w) }); known >= 0 {
			want[i] = have[known]
		}
	}
	return want
}

// continueSources keeps a source stream from being copied again from the start when the priority level or tenant key of
// its jobs changes. JetStream treats such a source as new. So continueSources sets its start sequence in the wanted
// list to follow the last message that was copied.
//
// A message is still copied twice if JetStream copies it after that position was read and before the stream is updated.
func (s *Streams) continueSources(ctx context.Context, have *jetstream.StreamInfo, want []*jetstream.StreamSource) error {
	var moved []*jetstream.StreamSource
	for _, w := range want {
		known := slices.ContainsFunc(have.Config.Sources, func(h *jetstream.StreamSource) bool { return sameSource(h, w) })
		read := slices.ContainsFunc(have.Config.Sources, func(h *jetstream.StreamSource) bool { return readsSameMessages(h.Name, h.SubjectTransforms, w) })
		if !known && read {
			moved = append(moved, w)
		}
	}
	if len(moved) == 0 {
		return nil
	}
	now, err := s.wire.Stream(ctx, have.Config.Name)
	if err != nil {
		return err
	}
	for _, w := range moved {
		for _, s := range now.CachedInfo().Sources {
			if readsSameMessages(s.Name, s.SubjectTransforms, w) {
				w.OptStartSeq = s.Seq + 1
			}
		}
	}
	return nil
}

// readsSameMessages reports whether a source with the given stream and transforms reads the same messages as w. It
// ignores the transforms' destinations.
func readsSameMessages(stream string, transforms []jetstream.SubjectTransformConfig, w *jetstream.StreamSource) bool {
	return stream == w.Name && slices.EqualFunc(transforms, w.SubjectTransforms, func(x, y jetstream.SubjectTransformConfig) bool {
		return x.Source == y.Source
	})
}

// SourceProblems returns a message for each of a queue's sources that JetStream cannot read, or nil if there is none.
// JetStream keeps retrying such sources by itself. Errors wrap [wire.ErrStreamMissing] or [wire.ErrUnavailable].
func (s *Streams) SourceProblems(ctx context.Context, q config.Queue) ([]string, error) {
	if len(q.Sources) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	stream, err := s.wire.JS.Stream(ctx, s.names.Stream(q.Name))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("%w (%s)", wire.ErrStreamMissing, s.names.Stream(q.Name))
	}
	if err != nil {
		return nil, fmt.Errorf("the sources of queue %s cannot be checked: %w", q.Name, wire.Translate(err))
	}
	info := stream.CachedInfo()
	var problems []string
	for _, def := range q.Sources {
		prefix := fmt.Sprintf("queue %s: source stream %s", q.Name, def.Stream)
		i := slices.IndexFunc(info.Sources, func(have *jetstream.StreamSourceInfo) bool { return have.Name == def.Stream && have.Error != nil })
		switch {
		case !slices.ContainsFunc(info.Config.Sources, func(have *jetstream.StreamSource) bool { return have.Name == def.Stream }):
			problems = append(problems, prefix+" is not set up: run fairlead setup as a NATS user that may change streams")
		case i < 0:
		case info.Sources[i].Error.ErrorCode == wire.CodeStreamNotFound:
			problems = append(problems, prefix+" does not exist; JetStream keeps trying")
		default:
			problems = append(problems, fmt.Sprintf("%s cannot be read: %s; JetStream keeps trying", prefix, info.Sources[i].Error.Description))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems), nil
}

// checkSources returns a message for each of a queue's sources that cannot deliver messages. That is the case if the
// source's stream does not exist, or if none of that stream's subjects matches the subject configured for the source.
func (s *Streams) checkSources(ctx context.Context, q config.Queue) []string {
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	var problems []string
	for _, source := range q.Sources {
		stream, err := wire.Roughly(s.wire.Stream(ctx, source.Stream))
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			problems = append(problems, fmt.Sprintf("queue %s: source stream %s does not exist: create it, or correct the name", q.Name, source.Stream))
			continue
		}
		if err != nil {
			continue // the agent needs no right to inspect a source, because the server reads it
		}
		subjects := stream.CachedInfo().Config.Subjects
		// A stream without subjects gets its messages from other streams, so they can have any subject.
		if len(subjects) > 0 && !slices.ContainsFunc(subjects, func(have string) bool { return config.SubjectsMeet(have, source.Subject) }) {
			problems = append(problems, fmt.Sprintf("queue %s: no subject of stream %s (%s) matches %q: correct the source's subject",
				q.Name, source.Stream, strings.Join(subjects, ", "), source.Subject))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
