package finder

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// maxConcurrentQueries limits the queries in flight to one queue's leader. Further queries wait in this agent,
	// where they cost the leader nothing.
	maxConcurrentQueries = 8
	// maxConcurrentScans limits how many of those belong to scans, which are slow.
	maxConcurrentScans = 2
	// slotTimeout is how long a query may wait for a free slot before it fails.
	slotTimeout = 25 * time.Second
)

// queryLimiter limits the number of concurrent queries to one queue's leader. When a query finds that no leader
// answers, all waiting queries fail with the same error. Otherwise each of them would spend seconds discovering the
// same outage.
type queryLimiter struct {
	queue   string
	running chan struct{}       // a semaphore with one element per query in flight
	scans   *semaphore.Weighted // a scan takes this before it waits for running
	pool    workerPool

	mu      sync.Mutex
	answers uint64  // the number of queries that the leader has answered
	outage  *outage // the next outage, which fails all queries that are waiting then
}

// outage broadcasts the error of one failed query to all queries that are waiting for a slot at that moment.
type outage struct {
	happened chan struct{} // closed after err is set
	err      error
}

// ticket belongs to a query that is waiting for a slot. It records when the wait began, and holds the signal that makes
// the query fail if the leader stops answering.
type ticket struct {
	since  time.Time
	outage *outage
}

// limiterFor returns the query limiter of a queue, and creates it on first use.
func (f *Finder) limiterFor(queue string) *queryLimiter {
	found, ok := f.limiters.Load(queue)
	if !ok {
		found, _ = f.limiters.LoadOrStore(queue, &queryLimiter{
			queue: queue, running: make(chan struct{}, maxConcurrentQueries), scans: semaphore.NewWeighted(maxConcurrentScans), outage: newOutage(),
		})
	}
	return found.(*queryLimiter)
}

func newOutage() *outage { return &outage{happened: make(chan struct{})} }

// newTicket returns the ticket for a query that begins to wait now.
func (t *queryLimiter) newTicket() ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	return ticket{time.Now(), t.outage}
}

// checkTicket returns an error if a waiting query must give up, because the leader has failed to answer another query
// or because slotTimeout has passed.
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

// run waits for a free query slot, and calls the send function while it holds the slot. That function must return an
// error if the leader did not answer.
//
// run passes such an error on to all queries that are waiting for a slot. It does not do so if ctx has ended, or if the
// leader has answered another query in the meantime.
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
	case ctx.Err() == nil && t.answers == answers: // not cancelled, and no other query was answered
		t.outage.err = err
		close(t.outage.happened)
		t.outage = newOutage()
	}
	return err
}
