package recurring

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/agent/internal/core/tombstones"
	"github.com/fairlead/fairlead/config"
)

// Schedule is a stored publish, with its times and how far it has come.
type Schedule struct {
	timetable.Ref `json:"-"`
	Times         timetable.Times `json:"times"`
	// Header and Data are the request of a publish, without its key, its id and its dedup mode.
	Header http.Header `json:"header,omitempty"`
	Data   []byte      `json:"data,omitempty"`
	// SkipWhileUnfinished is true if a tick publishes nothing while the previous job has not ended.
	SkipWhileUnfinished bool               `json:"unfinished,omitempty"`
	Progress            timetable.Progress `json:"progress"`
	// SetAt is when the publish was stored, if it names a plan. It is zero if an older agent has written the schedule.
	SetAt time.Time `json:"set_at,omitzero"`

	// These describe the message that it was read from.
	revision        uint64 // its sequence
	storedAt        time.Time
	storedSize      int  // of its headers and payload
	keepsConditions bool // the server has stored the condition of the write among the headers
}

// JobID returns the id of a tick's job.
func (s *Schedule) JobID(tick time.Time) string {
	return s.Name + "@" + tick.UTC().Format(time.RFC3339Nano)
}

// NextAt returns the next tick after now, or the zero time if there is none.
func (s *Schedule) NextAt(now time.Time) time.Time {
	return s.Times.Next(s.Progress.Retimed(now).Through)
}

// replacing returns s with the progress that it has when it is set now, in the place of old, which may be nil.
// changed is false if old says the same already.
func (s Schedule) replacing(old *Schedule, now time.Time) (next *Schedule, changed bool) {
	if s.Header.Get(api.HeaderPlan) != "" {
		s.SetAt = now
	}
	switch {
	case old == nil:
		s.Progress = timetable.Progress{Through: now}
	case !s.Times.Same(old.Times):
		s.Progress = old.Progress.Retimed(now)
	case bytes.Equal(s.Data, old.Data) && maps.EqualFunc(s.Header, old.Header, slices.Equal) && s.SkipWhileUnfinished == old.SkipWhileUnfinished:
		return old, false
	default:
		s.Progress = old.Progress
	}
	return &s, true
}

// Hint is what a timetable needs to know of a schedule.
type Hint struct {
	timetable.Ref
	Through time.Time // see [timetable.Progress]
	Next    time.Time // the first tick after Through; zero is never
	Failing bool
}

func (s *Schedule) hint() Hint {
	return Hint{Ref: s.Ref, Through: s.Progress.Through, Next: s.Times.Next(s.Progress.Through), Failing: s.Progress.Error != ""}
}

// Source holds schedules for one term of a leader. Get and Advance are safe for several goroutines, beside one that calls the others.
type Source interface {
	// Changes calls note for each schedule that is new or changed since the last call, and returns how many exist.
	// The first call notes all of them. It may leave out what Advance has stored.
	Changes(ctx context.Context, def *config.Queue, note func(Hint)) (count int, err error)
	// Rewind has the next call of Changes note all schedules again.
	Rewind()
	// Get returns a schedule as it is now, or nil if there is none. The caller may change it.
	Get(ctx context.Context, ref timetable.Ref) (*Schedule, error)
	// Advance stores the progress of a schedule that Get has returned. It fails with [wire.ErrConflict] if the schedule has changed since.
	Advance(ctx context.Context, s *Schedule) error
}

// Bucket is the part of the coordination bucket that stores the progress of schedules. [bucket.Bucket] is one.
type Bucket interface {
	Loaded() <-chan struct{}
	Get(key string) (bucket.Entry, bool)
	Put(ctx context.Context, key string, value []byte) (revision uint64, err error)
}

// Tombstones is the part of the coordination bucket that remembers deletions. [bucket.Bucket] is one.
type Tombstones interface {
	PutTombstone(ctx context.Context, name tombstones.Name, upTo tombstones.Mark) error
	Revived(name tombstones.Name, m tombstones.Mark) bool
}
