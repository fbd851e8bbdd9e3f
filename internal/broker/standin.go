package broker

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// JetStream detects duplicate ids only within one stream, and delayed jobs have a stream of their own. A delayed job
// therefore first stores a stand-in in the queue's stream: an expired placeholder with the job's id, which the leader
// drops at once.
//
// This detects duplicates in both directions. If an undelayed job came first, JetStream rejects the stand-in as its
// duplicate. If an undelayed job comes later, JetStream rejects it as a duplicate of the stand-in. Its agent then asks
// the leader, which knows whether a delayed job still holds the id. So a stand-in whose job was never stored blocks the
// id for at most a second, while that job is still expected.
//
// A publish without Fairlead-Dedup does not compare delayed with undelayed jobs. It still stores a stand-in, for the
// sake of a later publish that has the header.

func isStandIn(h nats.Header) bool { return len(h[headers.StandIn]) > 0 }

// storeStandIn claims a delayed job's id in the queue's stream, by storing an already expired placeholder with that id
// there. If the job must not be stored, the result is an error or a receipt that reports a duplicate.
//
// The publish continues even if the placeholder cannot be stored, for example because the queue is full. The job's id
// is then compared only with the ids of other delayed jobs.
func (j *publishOp) storeStandIn(m *nats.Msg) (Receipt, error) {
	if !headers.HasWindow(m.Header) || strings.HasPrefix(m.Header.Get(headers.MsgID), generatedIDPrefix) || j.willBeRefused() {
		return Receipt{}, nil
	}
	id := m.Header[headers.ID]
	standIn := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: m.Header[headers.MsgID], headers.ID: id, headers.StandIn: id}}
	headers.SetExpiry(standIn.Header, time.Unix(1, 0), time.Now(), j.queue.DedupWindow)
	r, err := j.complete(standIn, j.write(standIn))
	if r.Duplicate || j.dedupsAcrossDelay() && errors.Is(err, wire.ErrOutcomeUnknown) { // another job may hold the id
		return r, err
	}
	return Receipt{}, nil
}

// willBeRefused predicts whether this delayed publish will be refused. That happens if the tenant has reached its limit
// of delayed jobs, and none of those jobs has the same id. The caller then does not store the placeholder that claims
// the id in the queue's stream, because every refused attempt would leave a placeholder behind.
func (j *publishOp) willBeRefused() bool {
	limit := j.queue.Limits.MaxDelayedPerKey
	if limit == 0 {
		return false
	}
	n, err := j.c.Delays.CountOf(context.Background(), j.queue.Name, j.Key)
	return err == nil && n >= uint64(limit) && !j.isHeldByDelayed()
}

// isHeldByDelayed asks the leader whether a job that is still delayed has the publication's id. The leader can tell
// only within the dedup window. isHeldByDelayed returns false after an error.
func (j *publishOp) isHeldByDelayed() bool {
	statuses, err := j.c.Standings(context.Background(), j.queue.Name, []queue.Holder{{ID: j.qualifiedID()}})
	return err == nil && statuses[0].Delayed.Taken && !statuses[0].Delayed.Entered
}
