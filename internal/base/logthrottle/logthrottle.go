package logthrottle

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// interval is the minimum time between two log lines with the same message.
	interval = 30 * time.Second
	// maxEntries limits how many distinct messages are remembered. One more makes the Log forget them all, so a message
	// can then be logged again early.
	maxEntries = 256
)

// Log is a rate-limited logger for warnings that can occur for every job, such as a failed write. It logs each message
// at most once in 30 seconds, with the number of repeats that it suppressed. It is safe for concurrent use.
type Log struct {
	log hclog.Logger
	now func() time.Time

	mu      sync.Mutex
	entries map[string]*entry
}

type entry struct {
	loggedAt   time.Time
	suppressed int // repeats since loggedAt
}

// New returns a Log that writes to log.
func New(log hclog.Logger) *Log {
	return &Log{log: log, now: time.Now, entries: map[string]*entry{}}
}

// Warn logs sentence with its key-value details, unless the same sentence was logged in the last 30 seconds. In that
// case it only counts the repeat, and drops the details.
func (s *Log) Warn(sentence string, details ...any) {
	s.mu.Lock()
	now := s.now()
	before := s.entries[sentence]
	if before != nil && now.Sub(before.loggedAt) < interval {
		before.suppressed++
		s.mu.Unlock()
		return
	}
	if before == nil && len(s.entries) >= maxEntries {
		clear(s.entries)
	}
	s.entries[sentence] = &entry{loggedAt: now}
	s.mu.Unlock()
	if before != nil && before.suppressed > 0 {
		details = append(details[:len(details):len(details)], "not_logged", before.suppressed)
	}
	s.log.Warn(sentence, details...)
}
