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
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/config"
)

// FileRecordPrefix begins the keys of the bucket's records with the progress of the file's schedules.
const FileRecordPrefix = "schedule."

// fileRecord is the progress of a queue's schedules of the file, by name:
//
//	{"nightly": {"times": "0 3 * * * Europe/Berlin", "last": "2026-12-17T02:00:00Z"}}
type fileRecord map[string]fileProgress

// fileProgress is a [timetable.Progress] as every release stores it. Older agents know only the first two fields.
type fileProgress struct {
	Times   string    `json:"times"` // a schedule with other times begins anew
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

// schedule returns a schedule of the file with its progress. One that the record does not have begins now.
func (r fileRecord) schedule(c config.Schedule, now time.Time) *Schedule {
	s := &Schedule{Ref: timetable.Ref{Key: c.Key, Name: c.Name}, Times: timetable.TimesOf(c), Header: headerOf(c), Data: []byte(c.Data)}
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

// headerOf returns the settings of a schedule as the headers of a publish.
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

// OfFile returns the schedules of a queue's definition, with the progress that this agent's copy of the bucket shows.
func OfFile(b Bucket, def *config.Queue) []*Schedule {
	record, now := readFileRecord(b, def.Name), wallClock()
	list := make([]*Schedule, len(def.Schedules))
	for i, c := range def.Schedules {
		list[i] = record.schedule(c, now)
	}
	return list
}

// File is the [Source] of the schedules in a queue's definition.
type File struct {
	bucket Bucket
	queue  string
	warn   func(text string, args ...any)

	reported      []config.Schedule // as of the last call of Changes; owned by its caller
	reportedValid bool              // noted is valid
	saving        chan struct{}     // holds one while the record is written, so that no write overtakes another

	mu        sync.Mutex
	schedules map[string]config.Schedule // by name
	record    fileRecord
	dirty     bool // the bucket may not have the record
}

// NewFile returns the source for a term. The bucket must be loaded.
func NewFile(b Bucket, queue string, warn func(text string, args ...any)) *File {
	return &File{bucket: b, queue: queue, warn: warn, saving: make(chan struct{}, 1), record: readFileRecord(b, queue)}
}

// Changes implements [Source]. It never fails: schedules publish also while their progress cannot be stored.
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

// setSchedules replaces the schedules, and drops the progress of those that have gone.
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

// Rewind implements [Source].
func (f *File) Rewind() { f.reportedValid = false }

// Get implements [Source].
func (f *File) Get(_ context.Context, ref timetable.Ref) (*Schedule, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c, ok := f.schedules[ref.Name]; ok && c.Key == ref.Key {
		return f.record.schedule(c, wallClock()), nil
	}
	return nil, nil
}

// Advance implements [Source].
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
	_ = f.save(ctx) // Changes repeats it, and warns
	return nil
}

// save writes the record unless the bucket has it. Callers that wait for one write share the next.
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

// takeUnsaved returns the record if it may have to be written, and counts it as saved.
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
