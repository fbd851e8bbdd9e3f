package logthrottle

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// interval is how often the same sentence is logged.
	interval = 30 * time.Second
	// maxEntries bounds the sentences that are remembered.
	maxEntries = 256
)

// Log logs events that can happen with every message, such as a failed write. It logs the same sentence once in half a
// minute, with the number of times that it was left out. Safe for several goroutines.
type Log struct {
	log hclog.Logger
	now func() time.Time

	mu      sync.Mutex
	entries map[string]*entry
}

type entry struct {
	loggedAt   time.Time
	suppressed int // not logged since
}

// New returns a Log that writes to log.
func New(log hclog.Logger) *Log {
	return &Log{log: log, now: time.Now, entries: map[string]*entry{}}
}

// Warn logs a sentence. Its details are those of the first time.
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
