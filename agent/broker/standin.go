package broker

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// JetStream suppresses an id within one stream, and delayed jobs have their own. So a delayed job first stores a stand-in under its id in
// the queue's stream, which the leader drops at once. The stand-in is a duplicate of an earlier job without a delay. And a later one is a
// duplicate of the stand-in, which sends its publisher to the leader, who knows whether a delayed job still has the id. A stand-in whose
// job was never stored therefore blocks nothing.

// readsAtATime bounds the reads of holders that may be stand-ins.
const readsAtATime = 8

func isStandIn(h nats.Header) bool { return len(h[headers.StandIn]) > 0 }

// holdID stores the stand-in of a delayed message, and then calls duplicate or proceed. Without one, for instance in a full queue, the id
// still suppresses other delayed jobs.
func (c *Client) holdID(q *config.Queue, m *nats.Msg, duplicate func(Receipt, error), proceed func()) {
	if !headers.HasWindow(m.Header) || strings.HasPrefix(m.Header.Get(headers.MsgID), ownMark) {
		proceed()
		return
	}
	standIn := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: m.Header[headers.MsgID], headers.StandIn: m.Header[headers.ID]}}
	headers.SetExpiry(standIn.Header, time.Unix(1, 0), time.Now())
	go func() {
		var r Receipt
		if c.rules(q.Name) {
			r, _ = wire.Await(context.Background(), func(done func(Receipt, error)) { c.enterOnce(q, standIn, done) })
		}
		if r.Duplicate {
			duplicate(r, nil)
		} else {
			proceed()
		}
	}()
}

// rules reports whether a queue has a leader that knows about delayed jobs. An older one could take a stand-in for a job that waits.
func (c *Client) rules(name string) bool {
	if _, known := c.ruled.Load(name); known {
		return true
	}
	ruling, _ := c.askBriefly(name, leader.Delays{})
	return ruling != nil
}

// markStandIns reads the holders that their leader has not seen, and marks the stand-ins among them as withdrawn. It returns the error of
// each read.
func (c *Client) markStandIns(name string, holders []queue.Holder, standings []queue.Standing) []error {
	failed := make([]error, len(holders))
	var reads errgroup.Group
	reads.SetLimit(readsAtATime)
	for i, h := range holders {
		if s := &standings[i]; s.Unread && s.Withdrawn == 0 {
			reads.Go(func() error {
				var stored *wire.Stored
				if stored, failed[i] = c.wire.Read(context.Background(), c.names.Stream(name), wire.Look{Seq: h.Seq}); stored != nil && isStandIn(stored.Header) {
					s.Withdrawn = h.Seq
				}
				return nil
			})
		}
	}
	_ = reads.Wait() // each has kept its error
	return failed
}
