package recurring

import (
	"context"
	"math"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// A schedule's progress must be stored even when the stream is full, or a restart would repeat its ticks. A single server accepts a
// message that is no larger than the one it replaces, so progress grows only while there is room. A cluster needs room for both
// messages, so it keeps a reserve that neither new schedules nor progress may use up.

const (
	// minReserve has room for two of the largest schedules.
	minReserve = 64 << 10
	// reserveDivisor is the part of a larger stream that is kept free, for the progress that is written at one time.
	reserveDivisor = 16
	// concurrentBytes is about how much concurrent PUTs can add. Closer to the reserve, they are stored one after the other.
	concurrentBytes = 2 << 20
)

// freeBytesIn returns how many bytes can be added to the stream before it reaches its reserve. That can be negative.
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

// checkReserve returns an error that wraps [wire.ErrQueueFull] if the message of a PUT would take a cluster's reserve. Near the reserve it
// adds the condition that the stream has not changed since. old is the schedule that the message replaces, or nil.
func (s *Store) checkReserve(ctx context.Context, def *config.Queue, m *nats.Msg, old *Schedule) error {
	growth := int64(wire.Size(m) + len(m.Subject))
	if old != nil {
		growth = int64(old.growthTo(m))
	}
	if def.Storage.Replicas <= 1 || growth <= 0 {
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
