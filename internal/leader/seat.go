package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
)

// ErrNoAnswer means that the queue has no leader at the moment, or that the leader did not answer in time.
var ErrNoAnswer = errors.New("the queue's leader did not answer")

// Seat is a concurrency-safe handle to a [Member], which represents this agent in one queue. Callbacks that are passed
// to the Seat or to the Member run on the Member's goroutine, and must not block.
type Seat struct {
	loop       *loop.Loop
	m          *Member
	background sync.WaitGroup // the goroutines of Member.runInBackground
}

// Sit starts a [Member] on the given event loop, and returns a concurrency-safe handle to it. The handle takes
// ownership of the loop, and closes it in [Seat.Close].
func Sit(loop *loop.Loop, o Options) *Seat {
	s := &Seat{loop: loop}
	o.background = func(work, done func()) {
		s.background.Go(func() {
			work()
			loop.Post(done)
		})
	}
	made := make(chan struct{})
	loop.Post(func() { s.m = NewMember(o); close(made) })
	<-made
	return s
}

// Post schedules f to run on the member's goroutine. After Close it does nothing, and returns false.
func (s *Seat) Post(f func(*Member)) bool { return s.loop.Post(func() { f(s.m) }) }

// Leave is like Post, but does not wake the member's goroutine. So f runs together with the next function that is posted.
func (s *Seat) Leave(f func(*Member)) { s.loop.Leave(func() { f(s.m) }) }

// Take requests jobs from the leader, by calling [Member.Take] on the member's goroutine.
func (s *Seat) Take(t Take, done func(TakeResult)) {
	s.Post(func(m *Member) { m.Take(t, done) })
}

// Stored tells the member that this agent has published the message seq. It queues a call of [Member.Stored] without
// waking the member's goroutine. That saves one wake-up per publish, and is enough because the value is not needed
// until the next request for jobs or the next heartbeat.
func (s *Seat) Stored(seq uint64) { s.loop.Leave(func() { s.m.Stored(seq) }) }

// Unpark asks the leader to answer this agent's waiting requests for jobs now, by calling [Member.Unpark] on the
// member's goroutine.
func (s *Seat) Unpark() { s.Post((*Member).Unpark) }

// ErrAnswerLost means that a request got no answer, but the leader may have executed it. It wraps [ErrNoAnswer].
var ErrAnswerLost = fmt.Errorf("%w in time", ErrNoAnswer)

// Do sends the request d to the leader, and blocks until it is answered, times out, or ctx ends. All errors wrap
// [ErrNoAnswer].
func (s *Seat) Do(ctx context.Context, d Do) (*Answer, error) {
	type result struct {
		answer *Answer
		err    error
	}
	answered := make(chan result, 1)
	if !s.Post(func(m *Member) { m.sendDo(d, func(a *Answer, err error) { answered <- result{a, err} }) }) {
		return nil, ErrNoAnswer
	}
	select {
	case r := <-answered:
		return r.answer, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, ctx.Err())
	}
}

// CheckLeader finds out whether this agent can work with the queue's leader. The error wraps [ErrLeaderTooOld] if it
// cannot, and is [ErrNoAnswer] if the leader is not ready to tell yet. It is nil if the queue has no leader, or if that
// leader stays silent until ctx ends.
func (s *Seat) CheckLeader(ctx context.Context) error {
	result := make(chan error, 1)
	s.Post(func(m *Member) {
		m.sendHeartbeatThen(func(a *Answer) {
			switch {
			case a == nil || isSupported(a.Abilities):
				result <- nil
			case a.State == Wait:
				result <- ErrNoAnswer
			default:
				result <- leaderTooOld(a.Leader)
			}
		})
	})
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Position is one agent's local view of a queue: which agent leads it, and how healthy it is.
type Position struct {
	Leader      string    // the id of the leading agent; "" if there is none
	Leads       bool      // this agent is the leader
	queue.Pulse           // from the leader's last answer to a heartbeat
	Problems    []Problem // why the queue cannot be led or served
	Notice      string    // a warning about a queue that still serves, such as lost jobs; or ""
}

// Position returns the member's current view of the queue, without contacting the leader. After Close it returns the
// zero value.
func (s *Seat) Position() Position {
	c := make(chan Position, 1)
	tell := func(m *Member) {
		c <- Position{m.Leader(), m.Leads(), m.pulse, m.reports.reported, m.reports.notice}
	}
	if !s.Post(tell) {
		return Position{}
	}
	return <-c
}

// Close shuts down the member and its loop, and waits for their goroutines. If the member leads, it resigns first, so
// that another agent can take over at once.
func (s *Seat) Close() {
	told := make(chan struct{})
	if s.Post(func(m *Member) { m.Close(func() { close(told) }) }) {
		select {
		case <-told:
		case <-time.After(resignWait):
		}
	}
	s.loop.Close()
	s.background.Wait()
}

// Unwritten returns the decisions that took effect in a full store, and that the member could not write before it was closed.
// It returns nil if there are none. Call it only after Close.
func (s *Seat) Unwritten() *wal.Unwritten {
	if s.m.lead != nil { // it is still resigning
		return s.m.lead.log.Unwritten()
	}
	return s.m.o.Unwritten
}

// resignWait is how long [Seat.Close] waits for a resignation to complete.
const resignWait = time.Second
