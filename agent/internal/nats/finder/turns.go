package finder

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// queriesAtATime bounds the queries to one leader. A crowd of callers queues here, where it costs the leader nothing.
	queriesAtATime = 8
	// turnWithin is how long a query may queue.
	turnWithin = 25 * time.Second
)

// turns limits the queries to one queue's leader. When a query finds that no leader answers, all queued ones fail with it. Otherwise
// each would spend seconds on finding that out in its turn.
type turns struct {
	queue   string
	running chan struct{} // holds one for each query under way
	lobby   lobby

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

// turnsOf returns the turns of a queue.
func (f *Finder) turnsOf(queue string) *turns {
	found, ok := f.turns.Load(queue)
	if !ok {
		found, _ = f.turns.LoadOrStore(queue, &turns{queue: queue, running: make(chan struct{}, queriesAtATime), outage: newOutage()})
	}
	return found.(*turns)
}

func newOutage() *outage { return &outage{happened: make(chan struct{})} }

// arrive returns the ticket of a query that begins to wait now.
func (t *turns) arrive() ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	return ticket{time.Now(), t.outage}
}

// refusal returns why a query must stop waiting, or nil.
func (t *turns) refusal(place ticket) error {
	select {
	case <-place.outage.happened:
		return place.outage.err
	default:
	}
	if time.Since(place.since) >= turnWithin {
		return &api.Error{Code: api.CodeOverloaded, Message: "too many lookups are waiting for the leader of queue " + t.queue + ": try again"}
	}
	return nil
}

// run waits for a turn, and calls send in it. send returns an error if the leader has not answered.
func (t *turns) run(ctx context.Context, send func() error) error {
	place := t.arrive()
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
	case <-place.outage.happened:
	case <-time.After(turnWithin):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := t.refusal(place); err != nil {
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
