package delivery

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// Leaders settle deliveries: those of this book, and those that another run of an agent made. Of the latter a message says no more than
// which one it is. All methods are safe for several goroutines and do not block; each calls done once, from any goroutine, with the
// answers for the app.
type Leaders interface {
	// Finish ends messages of one queue, at most [leader.MaxSettle]. One that was delayed comes alone: more has to be done for it.
	// So does one with an output. how has the cost and the output of each.
	Finish(list []*broker.Message, how []queue.Settlement, done func([]api.Status))
	// Return ends a delivery whose message is not finished: it waits again, or, when its app rejected it, it is given up. Messages go back
	// in the order of the calls.
	Return(m *broker.Message, how queue.Settlement, done func(api.Status))
	// Adopt lets this agent speak for a delivery from now on.
	Adopt(m *broker.Message, done func(api.Status))
	// Progress passes on how far a running job is. It has no answer.
	Progress(m *broker.Message, progress api.JSON)
}

// Owner is the capsule whose slots deliveries take. Its methods must not block for long, and may call
// the book.
type Owner interface {
	// Released tells that the slots of n messages of a queue are free again, and how these left the app's hands.
	Released(queue string, n int, how queue.Result)
}

// Book is the record of all live deliveries of an agent. It is safe for several goroutines.
type Book struct {
	leaders  Leaders
	observer Observer // of deliveries; set before the first
	tokens   tokenCodec
	start    time.Time

	stop       chan struct{} // closed by Close
	loops      sync.WaitGroup
	wakeExpiry chan struct{} // written by holders of mu, read by runExpiry

	outstanding atomic.Int64 // messages whose outcome, or the telling of it, is still due

	mu      sync.Mutex
	closed  bool
	byToken map[string]*entry // live, finishing and returning
	// unconfirmed has the deliveries that this book has given back as expired, until the leader has answered. Their apps may have extended
	// them at another agent. So their settlements wait here for that answer.
	unconfirmed map[uint64][]foreignSettlement
	byMessage   map[jobKey]*entry // live and finishing
	sessions    map[string]*Session
	processes   map[string]*process // that have a name
	outcomes    outcomeTable
	idle        chan struct{}
	leaving     bool // ReturnAll was called: what is handed out from now on is no attempt
	counts      Stats

	nextExpiryCheck instant // when runExpiry looks next, at the latest
}

// New returns an empty book. Close ends its goroutines.
func New(l Leaders) *Book {
	book := &Book{
		leaders:         l,
		observer:        Observers{},
		start:           time.Now(),
		stop:            make(chan struct{}),
		wakeExpiry:      make(chan struct{}, 1),
		byToken:         make(map[string]*entry),
		unconfirmed:     make(map[uint64][]foreignSettlement),
		byMessage:       make(map[jobKey]*entry),
		sessions:        make(map[string]*Session),
		processes:       make(map[string]*process),
		outcomes:        newOutcomeTable(),
		nextExpiryCheck: never,
	}
	book.loops.Go(book.runExpiry)
	return book
}

// Close ends the book's goroutines and waits for them; sessions end. What is still live is not given back: call ReturnAll
// and WaitIdle before. Outcomes that arrive later still answer their settlements. Close can be called twice.
func (b *Book) Close() {
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.stop)
		for _, s := range b.sessions {
			s.cancel()
		}
		clear(b.sessions)
	}
	b.mu.Unlock()
	b.loops.Wait()
}

// InFlight returns the number of messages that are live or whose outcome is still due.
func (b *Book) InFlight() int { return int(b.outstanding.Load()) }

// WaitIdle blocks until there was a moment with nothing in flight, with all owners told, or until ctx ends; then its
// error is wrapped.
func (b *Book) WaitIdle(ctx context.Context) error {
	b.mu.Lock()
	if b.outstanding.Load() == 0 {
		b.mu.Unlock()
		return nil
	}
	if b.idle == nil {
		b.idle = make(chan struct{})
	}
	idle := b.idle
	b.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%d jobs are still in flight: %w", b.InFlight(), ctx.Err())
	}
}

// decrementInFlightLocked ends the accounting of n messages, after their owners were told.
func (b *Book) decrementInFlightLocked(n int) {
	if b.outstanding.Add(int64(-n)) == 0 && b.idle != nil {
		close(b.idle)
		b.idle = nil
	}
}
