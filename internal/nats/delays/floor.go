package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/leader"
)

// onePage is the most jobs that a listing reports as of one moment. A longer one can miss some.
const onePage = 100_000

// floorSearch finds a time by which all due jobs have left the delay stream. It is part of a sweep.
type floorSearch struct {
	stream delayed.Stream
	at     time.Time // no listed job is due by this time
	listed int
}

// describeStream returns what the last poll has shown, or nil if there was none.
func (m *mover) describeStream() *delayed.Stream {
	if m.info == nil {
		return nil
	}
	return &delayed.Stream{Now: m.info.Now, Created: m.info.Created}
}

// newFloorSearch returns nil unless the leader has a use for a higher floor.
func (m *mover) newFloorSearch(ctx context.Context) *floorSearch {
	stream := m.describeStream()
	if ruling, err := m.ruling(ctx, leader.Delays{Reading: true, Stream: stream}); err != nil || !ruling.WantsFloor {
		return nil
	}
	return &floorSearch{stream: *stream, at: stream.Now.Add(-delayed.FloorMargin)}
}

// note lowers the floor below a listed job. f may be nil.
func (f *floorSearch) note(job names.Delayed) {
	if f == nil {
		return
	}
	if f.listed++; !job.At.After(f.at) {
		f.at = job.At.Add(-time.Millisecond)
	}
}

// reportFloor tells the leader the result of a search. A listing of several pages counts only as far as the previous
// one agrees. After an error, the next sweep makes up for the report.
func (m *mover) reportFloor(ctx context.Context, f *floorSearch) {
	floor, previous := f.at, m.lastFloor
	if m.lastFloor = floor; f.listed >= onePage && previous.Before(floor) {
		floor = previous
	}
	if !floor.IsZero() && m.info.Created.Equal(f.stream.Created) {
		_, _ = m.Ask(ctx, m.queue, leader.Delays{Floor: floor, Stream: m.describeStream()})
	}
}
