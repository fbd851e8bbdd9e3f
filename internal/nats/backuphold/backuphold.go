// Package backuphold lets a backup ask the leaders to remove nothing for a few seconds.
//
// A backup writes a record into the coordination bucket, and renews it. While an agent knows of such a record, the queues that it leads
// keep their finished jobs, and the originals of delayed jobs that have moved or ended. Jobs run as usual meanwhile. Calls
// that retry or delete dead letters wait until the hold ends.
//
// The hold is only a request. The backup does not rely on it: it checks for itself that it has missed no message. So a leader need not
// confirm a hold, and can ignore it when a publisher needs room in the queue.
//
// # Guarantees
//
//   - A hold ends within [Life] of its last renewal, by the agent's own clock, even if the agent hears nothing more from NATS.
//
// # Non-guarantees
//
//   - A kept original counts towards the limits of delayed jobs until the hold ends. A publisher at such a limit is refused for that long.
package backuphold

import (
	"maps"
	"sync"
	"time"
)

const (
	// Prefix is the key prefix of hold records, to which each backup appends its own token. The keys have three tokens,
	// because every agent watches all such keys.
	Prefix = "backup.hold."
	// Life is how long a hold lasts unless it is renewed.
	Life = 10 * time.Second
)

// Holds tracks the backups that currently ask this agent not to remove messages. The zero value has no holds. It is
// safe for concurrent use.
type Holds struct {
	mu   sync.Mutex
	ends map[string]time.Time // when each hold expires, by its key in the bucket
}

// Note records that a backup has started, renewed or ended its request to keep messages. The key identifies the
// backup's record in the coordination bucket. If the released flag is true, the request ends. Otherwise it lasts for
// [Life] from now.
func (h *Holds) Note(key string, released bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if released {
		delete(h.ends, key)
		return
	}
	if h.ends == nil {
		h.ends = map[string]time.Time{}
	}
	h.ends[key] = time.Now().Add(Life)
}

// Active reports whether any backup wants messages to be kept.
func (h *Holds) Active() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.ends, func(_ string, end time.Time) bool { return !time.Now().Before(end) })
	return len(h.ends) > 0
}
