package streams

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// When two updates add the same subject to a stream at once, a single NATS server can subscribe to it twice. The stream
// then handles and answers every message twice, until the server restarts. No update repairs that, because removing the
// subject removes only one subscription. Wire.FindOrMake avoids such updates, but early versions have left such streams behind.
//
// The queue works all the same. The journal refuses the second copy of a record, and agents give each job a message id.
// Only a plain NATS publish without an id is stored twice.

// codeWrongLastSequence is JetStream's error code for a failed condition. The error's text has the actual sequence.
const codeWrongLastSequence = 10071

// countLastSequences returns how many different last sequences the answers to a write on the subject name. The write
// has a condition that never holds, so no stream stores it. Each stream's sequences start at the time of its creation,
// so different streams name different sequences.
func (s *Streams) countLastSequences(ctx context.Context, subject string) int {
	defer s.wire.Optional(rights.Publish, subject)()
	var sequences []string
	for answer := range s.probeAnswers(ctx, subject, nats.Header{jetstream.ExpectedLastSeqHeader: {strconv.FormatUint(unreachableSeq, 10)}}) {
		var ack struct{ Error wire.APIError }
		if json.Unmarshal(answer, &ack) == nil && ack.Error.ErrCode == codeWrongLastSequence {
			sequences = append(sequences, ack.Error.Description)
		}
	}
	slices.Sort(sequences)
	return len(slices.Compact(sequences))
}

// hasDifferentStreams tells a queue that exists twice from one whose journal only answers twice. It also asks the
// stream of jobs, because a restored journal has the same sequences as its original.
func (s *Streams) hasDifferentStreams(ctx context.Context, queue string) bool {
	jobs := s.names.SubjectPrefix(queue) + names.NoPriority + "." + names.Unkeyed
	return s.countLastSequences(ctx, s.names.JournalSubject(queue)) > 1 || s.countLastSequences(ctx, jobs) > 1
}
