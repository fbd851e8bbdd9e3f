package recurring

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/core/tombstones"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// Schedule is a stored publish request, with the times at which to publish it and the progress so far.
type Schedule struct {
	timetable.Ref `json:"-"`
	Times         timetable.Times `json:"times"`
	// Header and Data are the headers and payload of the publish request. They exclude its key, its id and its dedup
	// mode.
	Header http.Header `json:"header,omitempty"`
	Data   []byte      `json:"data,omitempty"`
	// SkipWhileUnfinished is true if a tick publishes nothing while the previous job has not ended.
	SkipWhileUnfinished bool               `json:"unfinished,omitempty"`
	Progress            timetable.Progress `json:"progress"`
	// SetAt is when the publish request was stored, if the request names a plan. It is zero if an early version has stored the
	// schedule.
	SetAt time.Time `json:"set_at,omitzero"`

	configured bool // it comes from the configuration file

	// These fields describe the stream message that the schedule was read from.
	revision        uint64 // the message's sequence
	storedAt        time.Time
	storedSize      int  // the size of its headers and payload
	keepsConditions bool // the server stored the compare-and-set header with it
}

// JobID returns the id of the job that the schedule publishes for the given scheduled time.
func (s *Schedule) JobID(tick time.Time) string {
	return s.Name + "@" + tick.UTC().Format(time.RFC3339Nano)
}

// NextAt returns the next tick after now, or the zero time if there is none.
func (s *Schedule) NextAt(now time.Time) time.Time {
	return s.Times.Next(s.Progress.Retimed(now).Through)
}

// IsTick reports whether t is one of the schedule's times.
func (s *Schedule) IsTick(t time.Time) bool { return s.Times.Next(t.Add(-time.Nanosecond)).Equal(t) }

// Skipped returns the latest tick and the id of the unfinished job in its way, if that tick was skipped. Otherwise it
// returns zero values.
//
// A skip needs no record of its own. A publish moves both Through and Last to
// the tick, and a skip moves only Through. A change of times moves Through too, but to the time of that change.
func (s *Schedule) Skipped() (tick time.Time, blockedBy string) {
	p := s.Progress
	if !s.SkipWhileUnfinished || p.Error != "" || p.Last.IsZero() || !p.Through.After(p.Last) || !s.IsTick(p.Through) {
		return time.Time{}, ""
	}
	return p.Through, s.JobID(p.Last)
}

// replacing returns the schedule to store when a client sets s. The first argument is the currently stored schedule, or
// nil. The result continues the stored schedule's progress, or starts at the given time if the schedule is new or its
// times have changed. If s does not differ from the stored schedule, replacing returns the stored schedule and false.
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

// Hint is the part of a schedule that the timetable needs to decide when the schedule is due.
type Hint struct {
	timetable.Ref
	Through time.Time // see [timetable.Progress]
	Next    time.Time // the first tick after Through; zero if there is none
	Failing bool
}

func (s *Schedule) hint() Hint {
	return Hint{Ref: s.Ref, Through: s.Progress.Through, Next: s.Times.Next(s.Progress.Through), Failing: s.Progress.Error != ""}
}

// Source provides a queue's schedules during one term of its leader. Get and Advance are safe for concurrent use. Only
// one goroutine may call Changes and Rewind.
type Source interface {
	// Changes calls note for each schedule that is new or has changed since the last call, and returns the number of
	// schedules. The first call reports all of them. It may omit changes that were made by Advance.
	Changes(ctx context.Context, def *config.Queue, note func(Hint)) (count int, err error)
	// Rewind makes the next call of Changes report all schedules again.
	Rewind()
	// Get returns the current version of a schedule, or nil if it does not exist. The caller may modify the result.
	Get(ctx context.Context, ref timetable.Ref) (*Schedule, error)
	// Advance stores the progress of a schedule that Get has returned. It fails with [wire.ErrConflict] if the schedule has changed since.
	// After it succeeds, it can be called again with the same schedule.
	Advance(ctx context.Context, s *Schedule) error
}

// Bucket is the part of the coordination bucket that stores the progress of schedules. [bucket.Bucket] implements it.
type Bucket interface {
	Loaded() <-chan struct{}
	Get(key string) (bucket.Entry, bool)
	Put(ctx context.Context, key string, value []byte) (revision uint64, err error)
}

// Tombstones is the part of the coordination bucket that records deletions. [bucket.Bucket] implements it.
type Tombstones interface {
	PutTombstone(ctx context.Context, name tombstones.Name, upTo tombstones.Mark) error
	Revived(name tombstones.Name, m tombstones.Mark) bool
}
