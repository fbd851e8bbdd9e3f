package delivery

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// maxEvents limits how many unread events a session buffers. Beyond this limit, the oldest events are dropped.
const maxEvents = 4096

// writeGrace is how long a delivery outlasts its session if its response is still being written. The write takes
// microseconds, unless the app has stopped reading.
const writeGrace = time.Second

const sessionEnded = "the session ended"

// Session represents an open connection that shows that an app is alive. When the session ends, its unsettled jobs
// return to their queues at once.
type Session struct {
	ID       string           // random and unguessable; empty for a session from OpenConnection
	Context  context.Context  // ends when the session ends
	Pulling  context.Context  // ends with Context, or when the worker announces its stop
	Signal   chan struct{}    // signalled under Book.mu when there are new events
	Worker   *inflight.Worker // the jobs of the session's process, for crash isolation
	process  *process
	cancel   context.CancelFunc
	endPulls context.CancelFunc
	slots    atomic.Int64 // see DeclareSlots
	// overdueCount is the length of overdue. Capsules read it without Book.mu.
	overdueCount atomic.Int64
	prefetch     atomic.Value // an api.Prefetch; see NotePrefetch

	// Guarded by Book.mu.
	ended    bool
	stopping bool // the worker has announced that it is stopping
	held     map[uint64]*entry
	overdue  map[string]runningJob // by token; see keepOverdueLocked
	events   []api.Event
}

// addEventLocked buffers an event for the session's client, and sends a wake-up on the channel s.Signal. It drops the
// event if the session has no id, because such a session has no event stream.
func (s *Session) addEventLocked(e api.Event) {
	if s.ID == "" {
		return
	}
	if len(s.events) >= maxEvents {
		s.events = append(s.events[:0], s.events[len(s.events)-maxEvents+1:]...)
	}
	s.events = append(s.events, e)
	loop.Signal(s.Signal)
}

// OpenSession starts a session with a random id. The session lasts until End, which returns its unsettled jobs to their
// queues.
//
// The session belongs to the named worker process, which may have other sessions.
// An empty name means that the process has only this session.
func (b *Book) OpenSession(process string) *Session { return b.open(rand.Text(), process) }

// OpenConnection starts a session without an id or events, for the pulls made on one connection. It lasts until End.
func (b *Book) OpenConnection() *Session { return b.open("", "") }

func (b *Book) open(id, process string) *Session {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Session{ID: id, Context: ctx, cancel: cancel, Signal: make(chan struct{}, 1), held: make(map[uint64]*entry)}
	s.Pulling, s.endPulls = context.WithCancel(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.joinProcessLocked(s, process)
	if b.closed {
		s.ended = true
		cancel()
		return s
	}
	if id != "" {
		b.sessions[id] = s
	}
	return s
}

// Session returns the open session with the given id, or false if there is none.
func (b *Book) Session(id string) (*Session, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, ok := b.sessions[id]
	return s, ok
}

// Busy reports whether the session has any unsettled jobs.
func (b *Book) Busy(s *Session) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(s.held) > 0
}

// Events returns and removes the session's events, the oldest first.
func (b *Book) Events(s *Session) []api.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	events := s.events
	s.events = nil
	return events
}

// End ends the session s, and at once returns its jobs to their queues in ascending order of sequence. Each job that
// was written to the app counts as a lost attempt. Settlements in progress are completed. A job whose response is still
// being written is returned when the write ends, or after a second at most. End does not block, and can be called more
// than once.
func (b *Book) End(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.ended {
		return
	}
	s.ended = true // set before cancel, so that a goroutine it wakes cannot deliver to the session
	s.cancel()
	delete(b.sessions, s.ID)
	b.leaveProcessLocked(s)
	returns := make([]pendingReturn, 0, len(s.held))
	latest := b.now() + writeGrace
	for _, e := range s.held { // returnJobsLocked sorts them
		switch {
		case e.state != live: // its settlement is in progress
		case e.mark != "" && b.attachLocked(e): // another session of the process may be running it
		case e.writing:
			e.deadline = min(e.deadline, latest)
			b.scheduleExpiryLocked(e.deadline)
		default:
			returns = append(returns, b.markLostLocked(e, outcomeExpired, SessionLost, sessionEnded))
		}
	}
	clear(s.held)
	b.returnJobsLocked(returns)
}
