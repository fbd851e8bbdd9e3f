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

// JetStream suppresses an id within one stream, and delayed jobs have their own. So a delayed job first stores a stand-in under its id in
// the queue's stream, which the leader drops at once. The stand-in is a duplicate of an earlier job without a delay. And a later one is a
// duplicate of the stand-in, which sends its publisher to the leader, who knows whether a delayed job still has the id. A stand-in whose
// job was never stored therefore holds up its id for a second at most, while that job is expected.
//
// A publish without Fairlead-Dedup ignores jobs of the other form. It stores a stand-in all the same, for a later publish that has the header.

func isStandIn(h nats.Header) bool { return len(h[headers.StandIn]) > 0 }

// storeStandIn stores the stand-in of a delayed message. It returns a duplicate or an error if the message must not be stored. Without a
// stand-in, for instance in a full queue, the id still suppresses other delayed jobs.
func (j *publishOp) storeStandIn(m *nats.Msg) (Receipt, error) {
	if !headers.HasWindow(m.Header) || strings.HasPrefix(m.Header.Get(headers.MsgID), generatedIDPrefix) || !j.c.leaderDecidesDelays(j.queue.Name) || j.willBeRefused() {
		return Receipt{}, nil
	}
	id := m.Header[headers.ID] // an older leader remembers the end only of a message that has one
	standIn := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: m.Header[headers.MsgID], headers.ID: id, headers.StandIn: id}}
	headers.SetExpiry(standIn.Header, time.Unix(1, 0), time.Now(), j.queue.DedupWindow)
	r, err := j.complete(standIn, j.write(standIn))
	if r.Duplicate || j.dedupsAcrossDelay() && errors.Is(err, wire.ErrOutcomeUnknown) { // another job may have the id
		return r, err
	}
	return Receipt{}, nil
}

// willBeRefused reports whether the job is new, and its tenant has as many delayed jobs as it may. Each try would leave a stand-in behind.
func (j *publishOp) willBeRefused() bool {
	limit := j.queue.Limits.MaxDelayedPerKey
	if limit == 0 {
		return false
	}
	n, err := j.c.Delays.CountOf(context.Background(), j.queue.Name, j.Key)
	return err == nil && n >= uint64(limit) && !j.isHeldByDelayed()
}

// isHeldByDelayed reports whether a job that is still delayed holds the id. The leader knows that only within the dedup window.
func (j *publishOp) isHeldByDelayed() bool {
	statuses, err := j.c.Standings(context.Background(), j.queue.Name, []queue.Holder{{ID: j.qualifiedID()}})
	return err == nil && statuses[0].Delayed.Taken && !statuses[0].Delayed.Entered
}

// leaderDecidesDelays reports whether a queue has a leader that knows about delayed jobs. An older one could take a stand-in for a job that waits.
func (c *Client) leaderDecidesDelays(name string) bool {
	if _, known := c.leaderDecides.Load(name); known {
		return true
	}
	decision, _ := c.askDecisionBriefly(name, leader.Delays{})
	return decision != nil
}
