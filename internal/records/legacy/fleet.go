package legacy

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// HeartbeatPrefix is the key prefix of the heartbeats of both old and current agents.
const HeartbeatPrefix = "hb."

// heartbeat is the record that an old agent writes for each of its capsules. A capsule is a named list of queues that
// workers serve.
type heartbeat struct {
	Agent       string              `json:"agent"`
	Capsule     *string             `json:"capsule"` // later releases do not write this field
	Definitions map[string]struct{} `json:"definitions"`
	IntervalMS  int64               `json:"interval_ms"`

	seen time.Time
}

// Fleet tracks the live agents that predate the journal. The zero value is ready to use. It is safe for concurrent use.
type Fleet struct {
	mu         sync.Mutex
	heartbeats map[string]heartbeat // by key in the bucket
}

// Observe updates the fleet with a changed or deleted heartbeat record. It reports whether the record belongs, or
// belonged, to an old agent.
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

// StaleKeys returns the bucket keys of the old agents' heartbeats that have stopped. A heartbeat has stopped if it has
// not changed for staleAfter, or for twice its own interval if that is longer.
//
// These agents still count as live until their heartbeats are deleted. A successful deletion proves that this agent's
// connection works, so the heartbeats have really stopped and were not merely missed.
func (f *Fleet) StaleKeys(now time.Time, staleAfter time.Duration) (keys []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, beat := range f.heartbeats {
		if now.Sub(beat.seen) > max(staleAfter, 2*time.Duration(beat.IntervalMS)*time.Millisecond) {
			keys = append(keys, key)
		}
	}
	return keys
}

// ResetTimers resets the staleness timer of every old agent to now. Call it after a period in which heartbeats could not be
// written or received.
func (f *Fleet) ResetTimers(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, beat := range f.heartbeats {
		beat.seen = now
		f.heartbeats[key] = beat
	}
}

// Serving returns the sorted ids of the old agents whose configuration includes the queue.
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
