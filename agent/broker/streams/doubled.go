package streams

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

// When two updates add the same subject to a stream at once, a single NATS server can subscribe to it twice. The stream
// then handles and answers every message twice, until the server restarts. No update repairs that, because removing the
// subject removes only one subscription. Wire.FindOrMake avoids such updates, but older agents send them.
//
// A journal works all the same, because it refuses the second copy of a record.

// codeWrongLastSequence is JetStream's error code for a failed condition. The error's text has the actual sequence.
const codeWrongLastSequence = 10071

// probeLastSequences returns how many answers a write on the subject gets, and how many different last sequences they
// name. The write has a condition that never holds, so no stream stores it. Each stream's sequences start at the time
// of its creation, so different streams name different sequences.
func (s *Streams) probeLastSequences(ctx context.Context, subject string) (answers, different int) {
	defer s.wire.Optional(rights.Publish, subject)()
	var sequences []string
	for answer := range s.probeAnswers(ctx, subject, nats.Header{jetstream.ExpectedLastSeqHeader: {strconv.FormatUint(unreachableSeq, 10)}}) {
		var ack struct{ Error wire.APIError }
		if json.Unmarshal(answer, &ack) == nil && ack.Error.ErrCode == codeWrongLastSequence {
			sequences = append(sequences, ack.Error.Description)
		}
	}
	slices.Sort(sequences)
	return len(sequences), len(slices.Compact(sequences))
}

// hasDifferentStreams tells a queue that exists twice from one whose journal only answers twice. It also asks the
// stream of jobs, because a restored journal has the same sequences as its original.
func (s *Streams) hasDifferentStreams(ctx context.Context, queue string) bool {
	return slices.ContainsFunc([]string{s.names.JournalSubject(queue), s.unkeyedSubject(queue)}, func(subject string) bool {
		_, different := s.probeLastSequences(ctx, subject)
		return different > 1
	})
}

func (s *Streams) unkeyedSubject(queue string) string {
	return s.names.SubjectPrefix(queue) + names.NoPriority + "." + names.Unkeyed
}

// auditDoubledJobs returns a problem if a queue's stream of jobs is among the found streams and handles every publish
// twice, or else "". That fault dates from a stream's creation, so a stream that answers once is not asked again.
func (s *Streams) auditDoubledJobs(ctx context.Context, queue string, found []jetstream.StreamConfig) string {
	name := s.names.Stream(queue)
	unreplicated := slices.ContainsFunc(found, func(c jetstream.StreamConfig) bool { return c.Name == name && c.Replicas <= 1 })
	if _, known := s.answersOnce.Load(queue); known || !unreplicated {
		return ""
	}
	answers, different := s.probeLastSequences(ctx, s.unkeyedSubject(queue))
	if answers <= 1 {
		s.answersOnce.Store(queue, true)
	}
	if answers == different {
		return ""
	}
	return fmt.Sprintf("NATS has subscribed stream %s to its subjects twice, so a job without an id can be stored and run twice: restart the NATS server", name)
}
