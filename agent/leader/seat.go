package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

// ErrNoAnswer says that nobody leads the queue at the moment, or that the leader did not answer in time.
var ErrNoAnswer = errors.New("the queue's leader did not answer")

// Seat is a [Member] for several goroutines. Functions that it or the member is given are called on the member's goroutine, and must not
// block.
type Seat struct {
	loop       *loop.Loop
	m          *Member
	background sync.WaitGroup // computations beside the loop
}

// Sit makes a member on a loop, which is the seat's from now on.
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

// Post has f called with the member. After Close it does nothing, and returns false.
func (s *Seat) Post(f func(*Member)) bool { return s.loop.Post(func() { f(s.m) }) }

// Take is [Member.Take].
func (s *Seat) Take(t Take, done func(TakeResult)) {
	s.Post(func(m *Member) { m.Take(t, done) })
}

// Stored is [Member.Stored]. Only the next take or beat needs to know, so it saves waking the member for each publish.
func (s *Seat) Stored(seq uint64) { s.loop.Leave(func() { s.m.Stored(seq) }) }

// Unpark is [Member.Unpark].
func (s *Seat) Unpark() { s.Post((*Member).Unpark) }

// ErrAnswerLost is an [ErrNoAnswer] after which the request may have been carried out.
var ErrAnswerLost = fmt.Errorf("%w in time", ErrNoAnswer)

// Do asks the leader for something, and blocks until there is an answer, or ctx ends. Errors wrap [ErrNoAnswer].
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

// Position is what a member knows of its queue without asking.
type Position struct {
	Leader      string    // the id of the agent that leads; "" when nobody does
	Leads       bool      // it is this one
	queue.Pulse           // as the leader said last: once a second
	Problems    []Problem // why the queue cannot be led or served
	Notice      string    // what is wrong although the queue serves, such as a feature that waits for older agents; "": none
	Planless    bool      // the leader is an older agent, which ignores assigned plans
}

// Position returns what is known here now.
func (s *Seat) Position() Position {
	c := make(chan Position, 1)
	tell := func(m *Member) {
		c <- Position{m.Leader(), m.Leads(), m.pulse, m.reports.reported, m.reports.notice, m.reports.ignoresPlans}
	}
	if !s.Post(tell) {
		return Position{}
	}
	return <-c
}

// Close ends the member and its loop. If it leads, another agent can at once.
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

// resignWait is how long the other members may take to hear of a resignation.
const resignWait = time.Second
