package recurring

import (
	"context"
	"math"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A schedule's progress must be stored even when the stream is full, or a restart would repeat its ticks. A full stream
// on a single server accepts a message that is no larger than the one it replaces, so progress may grow only while
// there is free space. A cluster needs space for both messages, so there the stream keeps a reserve that neither new
// schedules nor growing progress may use.

const (
	// minReserve is the minimum size of the reserve, in bytes. It holds two schedules of the maximum size.
	minReserve = 64 << 10
	// reserveDivisor sets the reserve of a large stream to 1/16 of its size, to hold concurrent writes of progress.
	reserveDivisor = 16
	// concurrentBytes is about how many bytes concurrent PUTs can add. With less free space than this, PUTs are
	// serialized.
	concurrentBytes = 2 << 20
)

// freeBytesIn returns how many bytes can be added to the stream of schedules. It excludes the space that a replicated
// stream reserves for updating the schedules' progress, so the result can be negative.
func freeBytesIn(info *wire.StreamInfo) int64 {
	size := info.Config.MaxBytes
	if size <= 0 {
		return math.MaxInt64
	}
	room := size - int64(info.State.Bytes)
	if info.Config.Replicas > 1 {
		room -= min(max(size/reserveDivisor, minReserve), size/2)
	}
	return room
}

// checkReserve checks that storing a schedule's message would leave free the space that a replicated stream reserves
// for updating progress. If it would not, the error wraps [wire.ErrQueueFull]. The last argument is the schedule that
// the message replaces, or nil.
//
// If little other space is left, checkReserve adds a header to the message, so that the write fails if the stream has
// changed since this check.
func (s *Store) checkReserve(ctx context.Context, def *config.Queue, m *nats.Msg, old *Schedule) error {
	growth := int64(wire.Size(m) + len(m.Subject))
	if old != nil {
		growth = int64(old.growthTo(m))
	}
	replicated := def.Storage.Replicas > 1 || s.Replicas != nil && s.Replicas(*def) > 1
	if !replicated || growth <= 0 {
		return nil
	}
	info, err := s.Wire.Info(ctx, s.stream(), "", 0)
	if err != nil {
		return err
	}
	switch room := freeBytesIn(info); {
	case growth > room:
		return &wire.FullError{Reason: wire.FullBytes}
	case room < concurrentBytes:
		m.Header.Set("Nats-Expected-Last-Sequence", strconv.FormatUint(info.State.LastSeq, 10))
	}
	return nil
}
