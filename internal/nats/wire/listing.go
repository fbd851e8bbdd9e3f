package wire

import (
	"context"
	"math"

	"github.com/nats-io/nats.go/jetstream"
)

// bytesPerListedSubject is an upper bound on the bytes that one subject takes in a listing.
const bytesPerListedSubject = 256

// SubjectsAnywhere is like [Wire.Subjects], but also works for a stream behind a leaf node, where a reply larger than
// max_payload would close the link. If such a stream has many subjects, SubjectsAnywhere collects them by scanning the
// messages through a consumer. So use it only for streams with about one message per subject.
func (w *Wire) SubjectsAnywhere(ctx context.Context, stream, filter string) (*StreamInfo, error) {
	at, err := w.locate(ctx, stream)
	if err != nil {
		return nil, err
	}
	if !at.remote {
		return w.Subjects(ctx, stream, filter)
	}
	info, err := w.Info(ctx, stream, filter, math.MaxInt32) // a page beyond the end holds only the total
	if info != nil && info.Total > 0 && int64(info.Total) <= w.MaxPayload()/bytesPerListedSubject {
		return w.Subjects(ctx, stream, filter)
	}
	if err != nil || info.Total == 0 {
		return info, err
	}
	info.State.Subjects = make(map[string]uint64, info.Total)
	err = w.Scan(ctx, stream, jetstream.ConsumerConfig{FilterSubject: filter}, math.MaxInt, func(s *Stored) { info.State.Subjects[s.Subject]++ })
	return info, err
}
