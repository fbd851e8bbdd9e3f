package schedules

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// environment is a bucket and a queue that outlive agents.
type environment struct {
	mu      sync.Mutex // guards records
	records map[string][]byte
	broken  bool // no record can be written
	full    bool // the tenant acme's messages are refused
	stored  []string
	def     config.Queue
}

func (w *environment) Loaded() <-chan struct{} {
	loaded := make(chan struct{})
	close(loaded)
	return loaded
}

func (w *environment) Get(key string) (bucket.Entry, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text, ok := w.records[key]
	return bucket.Entry{Key: key, Value: text}, ok
}

func (w *environment) Put(_ context.Context, key string, value []byte) (uint64, error) {
	if w.broken {
		return 0, errors.New("broken")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.records[key] = value
	return 1, nil
}

// lead has an agent lead for a while, and die.
func (w *environment) lead(t *testing.T, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	p := &Publisher{Bucket: w, Warn: func(string, ...any) {}, Publish: func(_ context.Context, _ string, s config.Schedule, id string) error {
		if w.full && s.Key == "acme" {
			return errors.New("full")
		}
		if !slices.Contains(w.stored, id) { // as JetStream does within the dedup window
			w.stored = append(w.stored, id)
		}
		return nil
	}}
	p.Run(ctx, "q", func() (config.Queue, bool) { return w.def, true })
}

// wants compares what was published since the last time.
func (w *environment) wants(t *testing.T, what string, want ...string) {
	t.Helper()
	if !slices.Equal(w.stored, want) {
		t.Errorf("%s:\n got %v\nwant %v", what, w.stored, want)
	}
	w.stored = nil
}

// The clock of the test begins at midnight of 1 January 2000.
func TestEachTimeIsPublishedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &environment{records: map[string][]byte{}, def: config.Queue{DedupWindow: 2 * time.Minute, Schedules: []config.Schedule{{Name: "s", Every: 10 * time.Second}}}}
		time.Sleep(5 * time.Second)
		w.lead(t, 18*time.Second)
		w.wants(t, "a new schedule begins with its next time", "s@2000-01-01T00:00:10Z", "s@2000-01-01T00:00:20Z")

		time.Sleep(20 * time.Second) // 0:43
		w.lead(t, time.Second)
		w.wants(t, "the next leader makes up for what was missed", "s@2000-01-01T00:00:30Z", "s@2000-01-01T00:00:40Z")

		w.broken = true
		w.lead(t, 10*time.Second) // 0:54, and that is not written down
		w.broken = false
		w.lead(t, 10*time.Second)
		w.wants(t, "what the leader before has published and not written down does not come again", "s@2000-01-01T00:00:50Z", "s@2000-01-01T00:01:00Z")

		time.Sleep(time.Hour)
		w.lead(t, time.Second) // 1:01:05
		w.wants(t, "after an outage, only the latest", "s@2000-01-01T01:01:00Z")
	})
}

func TestANightlyRunThatWasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &environment{records: map[string][]byte{}, def: config.Queue{DedupWindow: 2 * time.Minute, Schedules: []config.Schedule{{Name: "nightly", Cron: "0 3 * * *"}}}}
		w.lead(t, time.Hour)
		w.wants(t, "before its time")
		time.Sleep(7 * 24 * time.Hour)
		w.lead(t, time.Minute) // on 8 January at 1:00
		w.wants(t, "of a week, the last night", "nightly@2000-01-07T03:00:00Z")
		time.Sleep(24 * time.Hour)
		w.def.Schedules[0].Cron = "30 0 * * *"
		w.lead(t, time.Minute)
		w.wants(t, "other times begin anew")
		w.def.Schedules = nil
		w.lead(t, time.Minute)
		w.def.Schedules = []config.Schedule{{Name: "nightly", Cron: "30 0 * * *"}}
		time.Sleep(24 * time.Hour)
		w.lead(t, time.Minute)
		w.wants(t, "one that was removed begins anew")
	})
}

// An agent whose clock was a year ahead has led the queue.
func TestAClockThatWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &environment{def: config.Queue{DedupWindow: 2 * time.Minute, Schedules: []config.Schedule{{Name: "s", Every: time.Minute}}}}
		w.records = map[string][]byte{"schedule.q": []byte(`{"s":{"times":"1m0s","last":"2001-01-01T00:00:00Z"}}`)}
		w.lead(t, 90*time.Second)
		w.wants(t, "by the right clock", "s@2000-01-01T00:01:00Z")
	})
}

// A schedule whose message is refused goes on when it can, and holds up no other.
func TestARefusedMessageIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &environment{records: map[string][]byte{}, def: config.Queue{DedupWindow: 2 * time.Minute, Schedules: []config.Schedule{
			{Name: "a", Every: time.Minute, Key: "acme"}, {Name: "b", Every: time.Minute},
		}}}
		w.lead(t, time.Second)
		w.full = true
		w.lead(t, time.Minute)
		w.wants(t, "while one is refused", "b@2000-01-01T00:01:00Z")
		w.full = false
		w.lead(t, time.Second)
		w.wants(t, "then", "a@2000-01-01T00:01:00Z")
	})
}
