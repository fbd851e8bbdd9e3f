package finder

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// maxConcurrentQueries bounds the queries to one leader. A crowd of callers queues here, where it costs the leader nothing.
	maxConcurrentQueries = 8
	// slotTimeout is how long a query may queue.
	slotTimeout = 25 * time.Second
)

// queryLimiter limits the queries to one queue's leader. When a query finds that no leader answers, all queued ones fail with it. Otherwise
// each would spend seconds on finding that out in its turn.
type queryLimiter struct {
	queue   string
	running chan struct{} // holds one for each query under way
	pool    workerPool

	mu      sync.Mutex
	answers uint64  // that the leader has given
	outage  *outage // the next one, which queries that arrive now would share
}

// outage is a failure that is shared by the queries that were queued when it happened.
type outage struct {
	happened chan struct{} // closed after err is set
	err      error
}

// ticket is the place of a query that waits for its turn.
type ticket struct {
	since  time.Time
	outage *outage
}

// limiterFor returns the turns of a queue.
func (f *Finder) limiterFor(queue string) *queryLimiter {
	found, ok := f.limiters.Load(queue)
	if !ok {
		found, _ = f.limiters.LoadOrStore(queue, &queryLimiter{queue: queue, running: make(chan struct{}, maxConcurrentQueries), outage: newOutage()})
	}
	return found.(*queryLimiter)
}

func newOutage() *outage { return &outage{happened: make(chan struct{})} }

// newTicket returns the ticket of a query that begins to wait now.
func (t *queryLimiter) newTicket() ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	return ticket{time.Now(), t.outage}
}

// checkTicket returns why a query must stop waiting, or nil.
func (t *queryLimiter) checkTicket(place ticket) error {
	select {
	case <-place.outage.happened:
		return place.outage.err
	default:
	}
	if time.Since(place.since) >= slotTimeout {
		return &api.Error{Code: api.CodeOverloaded, Message: "too many lookups are waiting for the leader of queue " + t.queue + ": try again"}
	}
	return nil
}

// run waits for a turn, and calls send in it. send returns an error if the leader has not answered.
func (t *queryLimiter) run(ctx context.Context, send func() error) error {
	place := t.newTicket()
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
	case <-place.outage.happened:
	case <-time.After(slotTimeout):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := t.checkTicket(place); err != nil {
		return err
	}
	t.mu.Lock()
	answers := t.answers
	t.mu.Unlock()

	err := send()

	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case err == nil:
		t.answers++
	case ctx.Err() == nil && t.answers == answers: // its caller has not left, and no other query was answered meanwhile
		t.outage.err = err
		close(t.outage.happened)
		t.outage = newOutage()
	}
	return err
}
