package streams

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// JetStream takes a new limit of messages per subject for an order: where a subject holds more, the oldest go at once, although
// the stream refuses what is new rather than to drop what is old, and although somebody may be working on them. (Its other
// limits drop nothing.) A queue promises that what was accepted stays. So the limit of a stream is not set below what a tenant has at one level:
// as long as one has more than the definition allows, or nearly as much, the stream gets a limit a little above that, which
// keeps the backlog from growing, and what the definition says when the backlog is gone.

// growthMargin returns how many messages may arrive on a subject that holds n between counting them and changing the stream, which takes a
// few milliseconds. More than that, and as many of the oldest go: nothing tells JetStream to look again at that moment.
func growthMargin(n int64) int64 { return min(max(n/4, 10), 1000) }

// canSetLimit reports whether a limit can be set while the fullest subject holds so many messages.
func canSetLimit(limit, fullest int64) bool { return fullest+min(max(limit/4, 1), 1000) <= limit }

// deferSubjectLimit keeps the change of a queue's stream from dropping messages.
func (s *Streams) deferSubjectLimit(ctx context.Context, q config.Queue, have jetstream.StreamConfig, want *jetstream.StreamConfig) error {
	limit, fullest := want.MaxMsgsPerSubject, int64(0)
	lowered := limit > 0 && (have.MaxMsgsPerSubject <= 0 || have.MaxMsgsPerSubject > limit)
	if lowered {
		info, err := s.wire.Subjects(ctx, s.names.Stream(q.Name), s.names.Subjects(q.Name))
		if err != nil {
			return err
		}
		for _, n := range info.State.Subjects {
			fullest = max(fullest, int64(n))
		}
	}
	if !lowered || canSetLimit(limit, fullest) {
		s.recordMismatch(q.Name, "")
		return nil
	}
	want.MaxMsgsPerSubject = max(limit, fullest+growthMargin(fullest))
	if have.MaxMsgsPerSubject > 0 {
		want.MaxMsgsPerSubject = min(want.MaxMsgsPerSubject, have.MaxMsgsPerSubject)
	}
	s.recordMismatch(q.Name, fmt.Sprintf("limits.max_messages_per_key cannot be lowered to %d yet. The limit is %d for now, because a tenant has %d jobs at one priority level. Stored jobs are never "+
		"dropped. The new limit applies once those jobs have finished, expired or been purged", limit, want.MaxMsgsPerSubject, fullest))
	return nil
}

// recordMismatch remembers why a queue's stream is not what the definition says; "" is that it is. It logs what is new.
func (s *Streams) recordMismatch(queue, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why == "" {
		delete(s.mismatches, queue)
		return
	}
	if s.mismatches[queue] == "" {
		s.log.Warn("a queue's stream is not what its definition says", "queue", queue, "why", why)
	}
	s.mismatches[queue] = why
}

// Pending returns the queues whose streams are not what the definitions say, in alphabetical order, and why, in sentences. They are to be
// looked at again, now and then.
func (s *Streams) Pending() (queues, warnings []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queues = slices.Sorted(maps.Keys(s.mismatches))
	for _, queue := range queues {
		warnings = append(warnings, "queue "+queue+": "+s.mismatches[queue])
	}
	for _, owner := range slices.Sorted(maps.Keys(s.findings)) {
		warnings = append(warnings, s.findings[owner]...)
	}
	return queues, warnings
}
