package cron

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/records/recurring"
)

// firstReadWait is how long a status waits for a new leader to read the queue's stored schedules.
const firstReadWait = 100 * time.Millisecond

// catchUp tracks whether a new leader has handled the stored schedules that fell due before its term. Only the runner
// can tell that cheaply, because a queue may have very many of them. It is safe for concurrent use.
type catchUp struct {
	wake chan struct{} // written by isBehind, read by the runner

	mu   sync.Mutex
	read chan struct{} // closed once the runner has read the schedules in this term
	done bool          // the runner has had no due schedule at some time in this term
}

func newCatchUp() *catchUp {
	return &catchUp{wake: make(chan struct{}, 1), read: make(chan struct{})}
}

// note takes a report of the runner.
func (c *catchUp) note(s recurring.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.read:
	default:
		close(c.read)
	}
	c.done = s.Leads && (c.done || !s.Due)
	if !s.Leads {
		c.read = make(chan struct{})
	}
}

// isBehind reports whether such schedules may be left. Call it only while this agent leads the queue. It blocks for up
// to firstReadWait at the start of a term.
func (c *catchUp) isBehind() bool {
	c.mu.Lock()
	read := c.read
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
	select {
	case <-read:
	case <-time.After(firstReadWait):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.done
}
