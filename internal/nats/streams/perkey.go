package streams

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// When a stream's limit of messages per subject is lowered, JetStream at once deletes the oldest messages of every
// subject that exceeds it. It does so even if the stream's policy is to reject new messages, and even if those jobs are
// running. Its other limits drop nothing.
//
// A queue promises to keep every accepted job. So the limit is never set below the number of jobs that a tenant has at
// one priority level. While a tenant is above or near the configured limit, the stream gets a limit slightly above that
// tenant's backlog, which stops the backlog from growing. The configured limit applies once the backlog has shrunk.

// growthMargin returns how far above a subject's current n messages to set a per-subject limit. The margin covers
// messages that arrive in the few milliseconds between counting the messages and updating the stream. The update cannot
// be made conditional on the count, so if more messages arrive than the margin allows, JetStream drops the oldest ones.
func growthMargin(n int64) int64 { return min(max(n/4, 10), 1000) }

// canSetLimit reports whether a per-subject limit can be set without dropping messages. The second argument is the
// number of messages on the subject that has the most. canSetLimit leaves a margin for messages that arrive during the
// update.
func canSetLimit(limit, fullest int64) bool { return fullest+min(max(limit/4, 1), 1000) <= limit }

// deferSubjectLimit keeps an update of a queue's job stream from dropping jobs. JetStream deletes messages when its
// per-subject limit is lowered below what a subject holds. If the wanted configuration risks that, deferSubjectLimit
// raises the limit in that configuration, and records a warning for [Streams.Pending].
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

// recordMismatch records the reason why a queue's job stream differs from its definition. An empty reason clears the
// record. It logs a warning if the queue had no mismatch before.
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

// Pending returns the sorted names of the queues whose job streams do not match their definitions yet. The caller
// should periodically set those queues up again. The warnings give the reason for each queue, followed by the problems
// that the latest audits found.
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
