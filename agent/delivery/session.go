package delivery

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/inflight"
	"github.com/fairlead/fairlead/agent/loop"
)

// maxEvents bounds how many events a session keeps for a client that does not read. Beyond it the oldest events are dropped.
const maxEvents = 4096

// writeGrace is how long the end of a session waits for an answer that is being written. It takes microseconds, unless
// the app has stopped reading.
const writeGrace = time.Second

const sessionEnded = "the session ended"

// Session is the time for which a connection of an app is held open. What it holds when it ends is given back at once.
type Session struct {
	ID      string           // its name, which cannot be guessed; "" for a connection's own
	Context context.Context  // ends when the session does
	Signal  chan struct{}    // receives when there are new events to take; written by holders of the book's lock
	Worker  *inflight.Worker // the slots of its process's jobs, for crash isolation
	process *process
	cancel  context.CancelFunc

	// Guarded by the book's lock.
	ended    bool
	stopping bool // its worker has announced that it stops
	held     map[uint64]*entry
	events   []api.Event
}

// addEventLocked adds an event, unless the session belongs to a connection: nobody would read it.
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

// OpenSession begins a session, which lasts until End. What pulls that name it have brought goes back to its queue then.
func (b *Book) OpenSession() *Session { return b.OpenSessionOf("") }

// OpenSessionOf is OpenSession for a process that may have other sessions. "" is one that has none.
func (b *Book) OpenSessionOf(process string) *Session { return b.open(rand.Text(), process) }

// OpenConnection begins a session without a name, for the pulls of one connection. It lasts until End.
func (b *Book) OpenConnection() *Session { return b.open("", "") }

func (b *Book) open(id, process string) *Session {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Session{ID: id, Context: ctx, cancel: cancel, Signal: make(chan struct{}, 1), held: make(map[uint64]*entry)}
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

// Session returns the session with this name, as long as it lasts.
func (b *Book) Session(id string) (*Session, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, ok := b.sessions[id]
	return s, ok
}

// Busy reports whether something that was delivered to the session is not settled yet.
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

// End ends s: everything it holds goes back at once, in ascending order, and is a lost attempt if it was written.
// Settlements that are being carried out are completed. What is in an answer that is being written at this moment goes back
// as soon as it is known whether the app got it, within a second. End can be called twice, and does not block.
func (b *Book) End(s *Session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.ended {
		return
	}
	s.ended = true // before the context ends: who wakes up by it cannot hand out to the session any more
	s.cancel()
	delete(b.sessions, s.ID)
	b.leaveProcessLocked(s)
	returns := make([]pendingReturn, 0, len(s.held))
	latest := b.now() + writeGrace
	for _, e := range s.held { // sorted below
		switch {
		case e.state != live: // it is completed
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
