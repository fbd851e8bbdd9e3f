package legacy

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
)

// HeartbeatPrefix begins the keys of heartbeats, old and new.
const HeartbeatPrefix = "hb."

// heartbeat is the record that an old agent writes for each capsule.
type heartbeat struct {
	Agent       string              `json:"agent"`
	Capsule     *string             `json:"capsule"` // later releases do not have this member
	Definitions map[string]struct{} `json:"definitions"`
	IntervalMS  int64               `json:"interval_ms"`

	seen time.Time
}

// Fleet tracks live agents that predate the journal. The zero value is ready, and safe for several goroutines.
type Fleet struct {
	mu         sync.Mutex
	heartbeats map[string]heartbeat // by key in the bucket
}

// Observe takes a changed record under [HeartbeatPrefix], and reports whether it concerns an old agent.
func (f *Fleet) Observe(now time.Time, e bucket.Entry) bool {
	beat := heartbeat{seen: now}
	old := !e.Deleted && json.Unmarshal(e.Value, &beat) == nil && beat.Capsule != nil
	f.mu.Lock()
	defer f.mu.Unlock()
	if !old {
		_, known := f.heartbeats[e.Key]
		delete(f.heartbeats, e.Key)
		return known
	}
	if f.heartbeats == nil {
		f.heartbeats = map[string]heartbeat{}
	}
	f.heartbeats[e.Key] = beat
	return true
}

// Silent returns the keys of heartbeats that have not changed for staleAfter, or for two of their own intervals if that is
// longer. They count as live until they are deleted: a confirmed deletion proves that this agent was not the deaf one.
func (f *Fleet) Silent(now time.Time, staleAfter time.Duration) (keys []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, beat := range f.heartbeats {
		if now.Sub(beat.seen) > max(staleAfter, 2*time.Duration(beat.IntervalMS)*time.Millisecond) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Excuse restarts every agent's time, after a period in which heartbeats could not be written or seen.
func (f *Fleet) Excuse(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, beat := range f.heartbeats {
		beat.seen = now
		f.heartbeats[key] = beat
	}
}

// Serving returns the sorted ids of the old agents whose files name a queue.
func (f *Fleet) Serving(queue string) (agents []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, beat := range f.heartbeats {
		if _, ok := beat.Definitions[queue]; ok {
			agents = append(agents, beat.Agent)
		}
	}
	slices.Sort(agents)
	return slices.Compact(agents)
}
