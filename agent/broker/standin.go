package broker

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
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

// storeStandIn claims the id of the delayed job m in the queue's stream, by storing an expired placeholder there. It
// returns a duplicate receipt or an error if the job must not be stored. If no placeholder can be stored, for example
// in a full queue, the publish goes on, and its id is compared only with other delayed jobs.
func (j *publishOp) storeStandIn(m *nats.Msg) (Receipt, error) {
	if !headers.HasWindow(m.Header) || strings.HasPrefix(m.Header.Get(headers.MsgID), generatedIDPrefix) || !j.c.leaderDecidesDelays(j.queue.Name) || j.willBeRefused() {
		return Receipt{}, nil
	}
	// An older leader remembers that a message has ended only if the message has an id.
	id := m.Header[headers.ID]
	standIn := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: m.Header[headers.MsgID], headers.ID: id, headers.StandIn: id}}
	headers.SetExpiry(standIn.Header, time.Unix(1, 0), time.Now(), j.queue.DedupWindow)
	r, err := j.complete(standIn, j.write(standIn))
	if r.Duplicate || j.dedupsAcrossDelay() && errors.Is(err, wire.ErrOutcomeUnknown) { // another job may hold the id
		return r, err
	}
	return Receipt{}, nil
}

// willBeRefused reports whether the tenant has reached its limit of delayed jobs, and no delayed job holds this job's
// id. Such a publish skips the stand-in, because every refused try would leave one behind.
func (j *publishOp) willBeRefused() bool {
	limit := j.queue.Limits.MaxDelayedPerKey
	if limit == 0 {
		return false
	}
	n, err := j.c.Delays.CountOf(context.Background(), j.queue.Name, j.Key)
	return err == nil && n >= uint64(limit) && !j.isHeldByDelayed()
}

// isHeldByDelayed asks the leader whether a job that is still delayed holds the publication's id. The leader knows that
// only within the dedup window. It returns false after an error.
func (j *publishOp) isHeldByDelayed() bool {
	statuses, err := j.c.Standings(context.Background(), j.queue.Name, []queue.Holder{{ID: j.qualifiedID()}})
	return err == nil && statuses[0].Delayed.Taken && !statuses[0].Delayed.Entered
}

// leaderDecidesDelays reports whether the named queue has a leader that is new enough to track delayed jobs. An older
// leader could mistake a stand-in for a waiting job. It may block while it asks the leader, and caches a positive
// result.
func (c *Client) leaderDecidesDelays(name string) bool {
	if _, known := c.leaderDecides.Load(name); known {
		return true
	}
	decision, _ := c.askDecisionBriefly(name, leader.Delays{})
	return decision != nil
}
