package recurring

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// FileRecordPrefix is the key prefix of the records in the coordination bucket that store the progress of the schedules
// defined in the configuration file. The queue's name follows it.
const FileRecordPrefix = "schedule."

// fileRecord maps the name of each schedule in a queue's configuration to its progress. It is stored as JSON:
//
//	{"nightly": {"times": "0 3 * * * Europe/Berlin", "last": "2026-12-17T02:00:00Z"}}
type fileRecord map[string]fileProgress

// fileProgress is the form in which a configured schedule's [timetable.Progress] is stored. The records of early versions
// have only its first two fields.
type fileProgress struct {
	Times   string    `json:"times"` // a schedule whose times differ starts afresh
	Through time.Time `json:"last"`
	Last    time.Time `json:"published,omitzero"`
	Error   string    `json:"error,omitempty"`
	Refused bool      `json:"refused,omitempty"`
}

func timesText(t timetable.Times) string {
	if t.Every > 0 {
		return t.Every.String()
	}
	return t.Cron + " " + t.Timezone
}

func readFileRecord(b Bucket, queue string) (record fileRecord) {
	entry, _ := b.Get(FileRecordPrefix + queue)
	_ = json.Unmarshal(entry.Value, &record) // without a record all schedules are new
	return record
}

// schedule converts a schedule from the configuration to a [Schedule], and takes its progress from this record. If the
// record lacks the schedule, or was written for a different cron expression, time zone or interval, the schedule starts
// afresh at the given time.
func (r fileRecord) schedule(c config.Schedule, now time.Time) *Schedule {
	s := &Schedule{Key: c.Key, Name: c.Name, Times: timetable.TimesOf(c), Header: headerOf(c), Data: []byte(c.Data), configured: true}
	p := r[c.Name]
	s.Progress = timetable.Progress{Through: p.Through, Last: p.Last, Error: p.Error, Refused: p.Refused}
	if p.Times != timesText(s.Times) {
		s.Progress = s.Progress.Retimed(now)
	}
	return s
}

func (r fileRecord) set(s *Schedule) {
	p := s.Progress
	r[s.Name] = fileProgress{Times: timesText(s.Times), Through: p.Through, Last: p.Last, Error: p.Error, Refused: p.Refused}
}

// headerOf converts the job settings of a configured schedule to the headers of a publish request.
func headerOf(c config.Schedule) http.Header {
	h := http.Header{}
	if c.Priority != nil {
		h.Set(api.HeaderPriority, strconv.Itoa(*c.Priority))
	}
	if c.Kind != "" {
		h.Set(api.HeaderKind, c.Kind)
	}
	if c.Lock != "" {
		h.Set(api.HeaderLock, url.PathEscape(c.Lock))
	}
	if c.LockLimit > 0 {
		h.Set(api.HeaderLockLimit, strconv.Itoa(c.LockLimit))
	}
	if c.Cost > 0 {
		h.Set(api.HeaderCost, strconv.FormatInt(c.Cost, 10))
	}
	if c.Timeout > 0 {
		h.Set(api.HeaderTimeout, c.Timeout.String())
	}
	if c.Headers != nil {
		for name, value := range *c.Headers { // the names differ, so the order does not matter
			h.Set(api.HeaderPrefix+name, value)
		}
	}
	return h
}

// ConfiguredSchedules returns the schedules in a queue's definition, with their progress from this agent's copy of the coordination
// bucket.
func ConfiguredSchedules(b Bucket, def *config.Queue) []*Schedule {
	record, now := readFileRecord(b, def.Name), wallClock()
	list := make([]*Schedule, len(def.Schedules))
	for i, c := range def.Schedules {
		list[i] = record.schedule(c, now)
	}
	return list
}

// File provides the schedules that the configuration file defines for a queue, and stores their progress in the
// coordination bucket. It implements [Source].
type File struct {
	bucket Bucket
	queue  string
	warn   func(text string, args ...any)

	reported      []config.Schedule // the schedules at the last call of Changes; owned by its caller
	reportedValid bool              // false until Changes is called, and after Rewind
	saving        chan struct{}     // a semaphore that keeps writes of the record in order

	mu        sync.Mutex
	schedules map[string]config.Schedule // by name
	record    fileRecord
	dirty     bool // the record may differ from the bucket's
}

// NewFile returns a [File] that provides a queue's configured schedules, for one term of the queue's leader. The bucket
// must already be loaded.
func NewFile(b Bucket, queue string, warn func(text string, args ...any)) *File {
	return &File{bucket: b, queue: queue, warn: warn, saving: make(chan struct{}, 1), record: readFileRecord(b, queue)}
}

// Changes passes every configured schedule to the callback, on the first call and whenever the configured schedules
// have changed. It also stores any unsaved progress, and returns the number of schedules. It never returns an error, so
// that schedules keep publishing while their progress cannot be stored.
func (f *File) Changes(ctx context.Context, def *config.Queue, note func(Hint)) (int, error) {
	if !f.reportedValid || !reflect.DeepEqual(f.reported, def.Schedules) {
		f.reported, f.reportedValid = def.Schedules, true
		for _, h := range f.setSchedules(def.Schedules) {
			note(h)
		}
	}
	if err := f.save(ctx); err != nil && ctx.Err() == nil {
		f.warn("the last run times of the configured schedules cannot be stored; trying again", "record", FileRecordPrefix+f.queue, "error", err)
	}
	return len(def.Schedules), nil
}

// setSchedules replaces the configured schedules with the given ones, and drops the progress of the schedules that were
// removed. For each given schedule, it returns a [Hint], which says when the schedule is due.
func (f *File) setSchedules(list []config.Schedule) (hints []Hint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before, now := f.record, wallClock()
	f.schedules, f.record, f.dirty = map[string]config.Schedule{}, fileRecord{}, true
	for _, c := range list {
		s := before.schedule(c, now)
		f.schedules[c.Name] = c
		f.record.set(s)
		hints = append(hints, s.hint())
	}
	return hints
}

// Rewind makes the next call of [File.Changes] report all schedules again.
func (f *File) Rewind() { f.reportedValid = false }

// Get returns a configured schedule with its current progress, or nil if the schedule does not exist.
func (f *File) Get(_ context.Context, ref timetable.Ref) (*Schedule, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c, ok := f.schedules[ref.Name]; ok && c.Key == ref.Key {
		return f.record.schedule(c, wallClock()), nil
	}
	return nil, nil
}

// Advance records the new progress of a configured schedule, and tries to store it in the coordination bucket. If that
// write fails, [File.Changes] retries it. Advance returns [wire.ErrConflict] if the schedule was removed, or its times
// have changed, since [File.Get] returned it.
func (f *File) Advance(ctx context.Context, s *Schedule) error {
	f.mu.Lock()
	unchanged := f.record[s.Name].Times == timesText(s.Times)
	if unchanged {
		f.record.set(s)
		f.dirty = true
	}
	f.mu.Unlock()
	if !unchanged {
		return wire.ErrConflict
	}
	_ = f.save(ctx) // Changes retries the write, and logs a warning
	return nil
}

// save writes the progress of all configured schedules to the bucket, unless the bucket is already up to date. Only one
// write runs at a time. If several callers arrive during a write, a single further write stores all their changes.
func (f *File) save(ctx context.Context) error {
	f.saving <- struct{}{}
	defer func() { <-f.saving }()
	key := FileRecordPrefix + f.queue
	stored, exists := f.bucket.Get(key)
	text := f.takeUnsaved(exists)
	if text == nil || string(text) == string(stored.Value) {
		return nil
	}
	_, err := f.bucket.Put(ctx, key, text)
	if err != nil {
		f.mu.Lock()
		f.dirty = true
		f.mu.Unlock()
	}
	return err
}

// takeUnsaved returns the encoded progress record and clears the dirty flag, or returns nil if no write is needed. The
// argument says whether the bucket already has the record.
func (f *File) takeUnsaved(exists bool) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if exists && !f.dirty || !exists && len(f.record) == 0 {
		return nil
	}
	f.dirty = false
	text, _ := json.Marshal(f.record) // cannot fail: strings and times
	return text
}
