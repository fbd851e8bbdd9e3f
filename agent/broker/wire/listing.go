package wire

import (
	"context"
	"math"

	"github.com/nats-io/nats.go/jetstream"
)

// bytesPerListedSubject is more than one subject takes in a list.
const bytesPerListedSubject = 256

// SubjectsAnywhere is [Wire.Subjects] for a stream with about one message on each subject. Behind a leaf node, where a list above
// max_payload would close the link, it reads a long one through a consumer.
func (w *Wire) SubjectsAnywhere(ctx context.Context, stream, filter string) (*StreamInfo, error) {
	at, err := w.locate(ctx, stream)
	if err != nil {
		return nil, err
	}
	if !at.remote {
		return w.Subjects(ctx, stream, filter)
	}
	info, err := w.Info(ctx, stream, filter, math.MaxInt32) // a page beyond the end has only their number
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
