package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// maxHoldersPerRequest limits how many ids one request to the leader asks about.
	maxHoldersPerRequest = 64
	// holderReadConcurrency limits the parallel reads of messages that the leader has not seen yet.
	holderReadConcurrency = 8
)

// Standings asks the leader of the named queue whether each of the given messages still blocks other publishes with its
// id. It returns one status for each message.
func (c *Client) Standings(ctx context.Context, name string, holders []queue.Holder) ([]queue.Standing, error) {
	answer, err := c.Lead(ctx, name, leader.Do{Standings: holders})
	if err != nil {
		return nil, err
	}
	statuses := make([]queue.Standing, len(holders))
	copy(statuses, answer.Standings)
	return statuses, nil
}

// idStatusBatcher batches the questions that concurrent publishes ask one queue's leader after JetStream has reported
// them as duplicates. Each question is whether an earlier job still blocks an id. Thanks to the batching, a flood of
// duplicates needs only a few requests to the leader.
type idStatusBatcher struct {
	c     *Client
	queue string

	mu      sync.Mutex
	waiting []*idStatusRequest
	busy    bool // true while askAll is running
}

type idStatusRequest struct {
	holder   queue.Holder
	status   queue.Standing
	err      error
	answered chan struct{} // closed by askAll once the fields above are set
}

// ask finds out whether the given message still blocks other publishes with its id. It blocks until the leader has
// answered the batch that contains this question. Errors wrap [wire.ErrOutcomeUnknown].
func (s *idStatusBatcher) ask(holder queue.Holder) (queue.Standing, error) {
	r := &idStatusRequest{holder: holder, answered: make(chan struct{})}
	s.mu.Lock()
	s.waiting = append(s.waiting, r)
	if !s.busy {
		s.busy = true
		go s.askAll()
	}
	s.mu.Unlock()
	<-r.answered
	return r.status, r.err
}

// askAll sends the waiting requests to the leader in batches, and wakes their callers. It returns when no request is
// waiting.
func (s *idStatusBatcher) askAll() {
	for list := s.takeWaiting(); len(list) > 0; list = s.takeWaiting() {
		var err error
		for some := range slices.Chunk(list, maxHoldersPerRequest) {
			if err == nil { // without a leader, each further batch would time out too
				err = s.askBatch(some)
			}
			for _, r := range some {
				if err != nil {
					r.err = wire.Explain(wire.ErrOutcomeUnknown, "this job may be a duplicate, because an earlier job has the same id. The agent cannot check whether the earlier job was cancelled, because no agent is leading the queue")
				}
				close(r.answered)
			}
		}
	}
}

// takeWaiting removes and returns the requests that wait to be sent to the leader. If there are none, it marks the
// batcher as idle, so that the next request starts a new askAll goroutine.
func (s *idStatusBatcher) takeWaiting() []*idStatusRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.waiting
	s.waiting, s.busy = nil, len(list) > 0
	return list
}

// askBatch asks the leader about the requests in list, and stores each result in its request. It returns an error if no
// leader responds.
func (s *idStatusBatcher) askBatch(list []*idStatusRequest) error {
	holders := make([]queue.Holder, len(list))
	for i, r := range list {
		holders[i] = r.holder
	}
	statuses, err := s.c.Standings(context.Background(), s.queue, holders)
	if err != nil {
		return err
	}
	for i, err := range s.c.readUnseen(s.queue, holders, statuses) {
		list[i].status = statuses[i]
		if err != nil {
			list[i].err = wire.Explain(wire.ErrOutcomeUnknown, "this job may be a duplicate, because an earlier job has the same id. The agent cannot read the earlier job to check (%w)", err)
		}
	}
	return nil
}

// readUnseen finds out whether messages still block their ids when the queue's leader could not tell, because it has
// not seen those messages yet. It reads them from the stream, and updates their entries in statuses.
//
// Two kinds of message do not block their id, and are marked as withdrawn: an expired job, and the placeholder that a
// delayed job stores in the queue's stream. The result has one error for each of the given messages, which is nil on
// success.
func (c *Client) readUnseen(name string, holders []queue.Holder, statuses []queue.Standing) []error {
	failed := make([]error, len(holders))
	var reads errgroup.Group
	reads.SetLimit(holderReadConcurrency)
	for i, h := range holders {
		if s := &statuses[i]; s.Unread && s.Withdrawn == 0 {
			reads.Go(func() error {
				var stored *wire.Stored
				switch stored, failed[i] = c.wire.Read(context.Background(), c.names.Stream(name), wire.Look{Seq: h.Seq}); {
				case stored != nil && isStandIn(stored.Header):
					s.Withdrawn, s.Expected = h.Seq, !s.Delayed.Taken && time.Since(stored.Time) < ids.ExpectedFor
				// A lookup also shows this job as expired, even before the leader has ended it.
				case stored != nil && hasExpired(stored.Header):
					s.Withdrawn = h.Seq
				case stored == nil && failed[i] == nil: // the leader has seen and deleted the message meanwhile
					var again []queue.Standing
					if again, failed[i] = c.Standings(context.Background(), name, holders[i:i+1]); failed[i] == nil {
						*s = again[0]
					}
				}
				return nil
			})
		}
	}
	_ = reads.Wait() // the errors are in failed
	return failed
}

func hasExpired(h nats.Header) bool {
	expires := headers.ReadOwn(h).ExpiresAt
	return !expires.IsZero() && !expires.After(time.Now())
}
