package delivery

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// Leaders sends the results of jobs, such as acks and nacks, to the agents that lead their queues. If another agent
// process delivered the job, the Message argument holds only the fields that identify the delivery. The methods are
// safe for concurrent use and do not block. A method with a done callback calls it once, from any goroutine, with the
// statuses for the app.
type Leaders interface {
	// Finish acks up to [leader.MaxSettle] jobs of one queue. how holds the cost and output of each job. A job with an
	// output is passed in a call of its own, because it needs extra work. If that output is too large to keep,
	// Finish sets OutputDropped in how before it calls done.
	Finish(list []*broker.Message, how []queue.Settlement, done func([]api.Status))
	// Return ends a delivery without acking it. The job goes back to its queue, or fails permanently if the app
	// rejected it. Jobs are returned in the order of the calls.
	Return(m *broker.Message, how queue.Settlement, done func(api.Status))
	// Adopt asks the leader to make this agent responsible for a delivery that another agent process made. It counts the
	// job in the named capsule, or else in another capsule of its queue, and completes m. With the status ok, done gets that
	// capsule and its lease. An inherited job comes from the previous agent's note.
	Adopt(m *broker.Message, capsule string, inherited bool, done func(api.Status, Owner, time.Duration))
	// JoinWorker counts the adopted job m among the jobs of a worker process.
	JoinWorker(m *broker.Message, w *inflight.Worker)
	// WakeCapsules tells the capsules of a queue that they may have a free slot.
	WakeCapsules(queue string)
	// Progress forwards the progress report of a running job to the leader. There is no reply.
	Progress(m *broker.Message, progress api.JSON)
}

// Owner is notified when deliveries end, so that it can reuse their concurrency slots. The owner of a delivery is the
// capsule (a named list of queues) that fetched the job. Its methods must not block for long, and are allowed to call
// the Book.
type Owner interface {
	// Name returns the capsule's name.
	Name() string
	// Concurrency, Limited, InvitesOverlap and Prefetch describe the capsule in the response to a pull. They can change at any time.
	Concurrency() int
	Limited() bool
	InvitesOverlap() bool
	Prefetch(handlers int) api.Prefetch
	// Released reports that n jobs of a queue have freed their slots. how says how their deliveries ended.
	Released(queue string, n int, how queue.Result)
	// Failed reports a failed job, just before its slot is released. wait is the time until its retry, or [queue.Backoff].
	Failed(m *broker.Message, how queue.Result, wait time.Duration)
}

// Book is the agent's delivery registry. It tracks each job from its delivery to an app until it is settled or
// returned. It is safe for concurrent use.
type Book struct {
	leaders  Leaders
	observer Observer // set before the first delivery
	tokens   tokenCodec
	start    time.Time

	stop       chan struct{} // closed by Close
	loops      sync.WaitGroup
	wakeExpiry chan struct{} // signalled under mu, received by runExpiry

	outstanding atomic.Int64 // jobs whose outcome is pending, or not yet reported to their Owner

	mu      sync.Mutex
	closed  bool
	byToken map[string]*entry // deliveries that are live, finishing or returning
	// unconfirmed has an entry for each expired delivery whose return the leader has not confirmed yet. The app may
	// have extended the delivery at another agent, so its settlements wait here for the leader's reply.
	unconfirmed map[uint64][]foreignSettlement
	adoptions   map[string]*adoption    // by token
	forwarded   map[forwarding][]waiter // the repeats of each result that settleForeign has sent
	byMessage   map[jobKey]*entry       // deliveries that are live or finishing
	sessions    map[string]*Session
	processes   map[string]*process // the worker processes that have a name, by their marks
	workers     map[*process]bool   // all worker processes
	overdue     map[string]*Session // the owner of each entry of Session.overdue
	outcomes    outcomeTable
	idle        chan struct{}
	leaving     bool // ReturnAll was called, so new deliveries do not count as attempts
	counts      Stats

	expectsStop               bool // see ExpectStop
	expectsAdoption, restarts bool // see ExpectAdoption
	left                      Note
	leftRunning               []*broker.Message
	// lapsed has the tokens of the inherited jobs that were without an agent for so long that their clients have revoked
	// them. The nack that follows is no failure of the job.
	lapsed map[string]bool

	nextExpiryCheck instant // when runExpiry wakes up next, at the latest
}

// New returns an empty delivery registry, and starts its goroutine for lease expiry. Call Close to stop it.
func New(l Leaders) *Book {
	book := &Book{
		leaders:         l,
		lapsed:          make(map[string]bool),
		observer:        Observers{},
		start:           time.Now(),
		stop:            make(chan struct{}),
		wakeExpiry:      make(chan struct{}, 1),
		byToken:         make(map[string]*entry),
		unconfirmed:     make(map[uint64][]foreignSettlement),
		adoptions:       make(map[string]*adoption),
		forwarded:       make(map[forwarding][]waiter),
		byMessage:       make(map[jobKey]*entry),
		sessions:        make(map[string]*Session),
		processes:       make(map[string]*process),
		workers:         make(map[*process]bool),
		overdue:         make(map[string]*Session),
		outcomes:        newOutcomeTable(),
		nextExpiryCheck: never,
	}
	book.loops.Go(book.runExpiry)
	return book
}

// Close ends all sessions, stops the registry's goroutines and waits for them. It does not return running jobs to their
// queues; call ReturnAll and WaitIdle first for that. If an app's ack or nack is already on its way to a queue's
// leader, the app still gets the reply after Close. Close can be called more than once.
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

// InFlight returns the number of jobs that apps are running, or whose outcome is still pending.
func (b *Book) InFlight() int { return int(b.outstanding.Load()) }

// WaitIdle blocks until no job is in flight and every Owner has been notified. New deliveries may have begun by the
// time it returns. If ctx ends first, it returns ctx's error, wrapped.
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

// decrementInFlightLocked subtracts n from the number of jobs in flight, and wakes WaitIdle at zero. Call it after
// notifying the jobs' owners.
func (b *Book) decrementInFlightLocked(n int) {
	if b.outstanding.Add(int64(-n)) == 0 && b.idle != nil {
		close(b.idle)
		b.idle = nil
	}
}
