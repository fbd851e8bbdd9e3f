package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// maxHoldersPerRequest bounds the holders in one request to the leader.
	maxHoldersPerRequest = 64
	// holderReadConcurrency bounds the reads of holders that the leader has not seen.
	holderReadConcurrency = 8
)

// Standings asks a queue's leader about the holders of ids. An older leader knows nothing against any of them.
func (c *Client) Standings(ctx context.Context, name string, holders []queue.Holder) ([]queue.Standing, error) {
	answer, err := c.Lead(ctx, name, leader.Do{Standings: holders}.Optional())
	if err != nil {
		return nil, err
	}
	statuses := make([]queue.Standing, len(holders))
	copy(statuses, answer.Standings)
	return statuses, nil
}

// idStatusBatcher joins the questions of the duplicates of one queue, so that a flood of them needs few requests to the leader.
type idStatusBatcher struct {
	c     *Client
	queue string

	mu      sync.Mutex
	waiting []*idStatusRequest
	busy    bool // askAll runs
}

type idStatusRequest struct {
	holder   queue.Holder
	status   queue.Standing
	err      error
	answered chan struct{} // closed by askAll, once the fields above are set
}

// ask returns the standing of one holder. It blocks. Errors wrap [wire.ErrOutcomeUnknown].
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

func (s *idStatusBatcher) askAll() {
	for list := s.takeWaiting(); len(list) > 0; list = s.takeWaiting() {
		var err error
		for some := range slices.Chunk(list, maxHoldersPerRequest) {
			if err == nil { // without a leader, each further request would wait as long again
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

func (s *idStatusBatcher) takeWaiting() []*idStatusRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.waiting
	s.waiting, s.busy = nil, len(list) > 0
	return list
}

// askBatch fills in the answers to some requests. It fails if no leader answers.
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

// readUnseen reads the holders that their leader has not seen, and marks stand-ins and expired jobs as withdrawn. It returns the error
// of each read.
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
				case stored != nil && hasExpired(stored.Header): // a lookup says so too, although the leader has not come to it
					s.Withdrawn = h.Seq
				case stored == nil && failed[i] == nil: // the leader has seen and removed it meanwhile
					var again []queue.Standing
					if again, failed[i] = c.Standings(context.Background(), name, holders[i:i+1]); failed[i] == nil {
						*s = again[0]
					}
				}
				return nil
			})
		}
	}
	_ = reads.Wait() // each has kept its error
	return failed
}

func hasExpired(h nats.Header) bool {
	expires := headers.ReadOwn(h).ExpiresAt
	return !expires.IsZero() && !expires.After(time.Now())
}
