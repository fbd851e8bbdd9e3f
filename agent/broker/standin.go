package broker

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// JetStream suppresses an id within one stream, and delayed jobs have their own. So a delayed job first stores a stand-in under its id in
// the queue's stream, which the leader drops at once. The stand-in is a duplicate of an earlier job without a delay. And a later one is a
// duplicate of the stand-in, which sends its publisher to the leader, who knows whether a delayed job still has the id. A stand-in whose
// job was never stored therefore holds up its id for a second at most, while that job is expected.
//
// A publish without Fairlead-Dedup ignores jobs of the other form. It stores a stand-in all the same, for a later publish that has the header.

// readsAtATime bounds the reads of holders that may be stand-ins.
const readsAtATime = 8

func isStandIn(h nats.Header) bool { return len(h[headers.StandIn]) > 0 }

// holdID stores the stand-in of a delayed message, and then calls answer or proceed. Without one, for instance in a full queue, the id
// still suppresses other delayed jobs.
func (c *Client) holdID(q *config.Queue, m *nats.Msg, coversBoth bool, answer func(Receipt, error), proceed func()) {
	if !headers.HasWindow(m.Header) || strings.HasPrefix(m.Header.Get(headers.MsgID), ownMark) {
		proceed()
		return
	}
	id := m.Header[headers.ID] // an older leader remembers the end only of a message that has one
	standIn := &nats.Msg{Subject: m.Subject, Header: nats.Header{headers.MsgID: m.Header[headers.MsgID], headers.ID: id, headers.StandIn: id}}
	headers.SetExpiry(standIn.Header, time.Unix(1, 0), time.Now(), q.DedupWindow)
	go func() {
		var r Receipt
		var err error
		if c.rules(q.Name) && !c.willRefuse(q, m) {
			r, err = wire.Await(context.Background(), func(done func(Receipt, error)) { c.enterOnce(q, standIn, coversBoth, done) })
		}
		if r.Duplicate || coversBoth && errors.Is(err, wire.ErrOutcomeUnknown) { // another job may have the id
			answer(r, err)
		} else {
			proceed()
		}
	}()
}

// willRefuse reports whether a message is new, and its tenant has as many delayed jobs as it may. Each try would leave a stand-in behind.
func (c *Client) willRefuse(q *config.Queue, m *nats.Msg) bool {
	if q.Limits.MaxDelayedPerKey == 0 {
		return false
	}
	key := queue.AddressOf(q, strings.TrimPrefix(m.Subject, c.names.SubjectPrefix(q.Name))).Key
	n, err := c.Delays.CountOf(context.Background(), q.Name, key)
	return err == nil && n >= uint64(q.Limits.MaxDelayedPerKey) && !c.isDelayed(q.Name, idOf(m))
}

// isDelayed reports whether a job that is still delayed is known to have an id.
func (c *Client) isDelayed(name, id string) bool {
	standings, err := c.Standings(context.Background(), name, []queue.Holder{{ID: id}})
	return err == nil && standings[0].Delayed.Taken && !standings[0].Delayed.Entered
}

// idOf returns the id of a message together with its tenant, as the leader knows it.
func idOf(m *nats.Msg) string {
	return m.Subject[strings.LastIndexByte(m.Subject, '.')+1:] + ":" + m.Header.Get(headers.ID)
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
				switch stored, failed[i] = c.wire.Read(context.Background(), c.names.Stream(name), wire.Look{Seq: h.Seq}); {
				case stored != nil && isStandIn(stored.Header):
					s.Withdrawn, s.Expected = h.Seq, !s.Delayed.Taken && time.Since(stored.Time) < ids.ExpectedFor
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
