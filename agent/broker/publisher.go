package broker

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/internal/groupcommit"
	"github.com/fairlead/fairlead/agent/broker/internal/lanes"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// leaderTimeout is how long a publisher waits for a queue that nobody leads, or whose stream does not answer yet.
	leaderTimeout = 4 * time.Second
	// retryInterval is the pause before such a queue is asked again.
	retryInterval = 100 * time.Millisecond
)

// publisher is what an agent keeps for publishing to one queue.
type publisher struct {
	*lanes.Path
	writer     *groupcommit.Writer
	idStatuses idStatusBatcher
	locks      lockPermit
}

func (c *Client) publisherOf(queue string) *publisher {
	have, ok := c.publishers.Load(queue)
	if !ok {
		// All writes of this agent share one writer, so that nothing overtakes a write that waits for a group.
		writer := groupcommit.New(queueStream{c.wire, c, queue})
		path := lanes.New(writer, leaderAdapter{c, queue}, c.names.SubjectPrefix(queue))
		have, _ = c.publishers.LoadOrStore(queue, &publisher{Path: path, writer: writer, idStatuses: idStatusBatcher{c: c, queue: queue}, locks: lockPermit{c: c, queue: queue}})
	}
	return have.(*publisher)
}

func rulesOf(q *config.Queue) lanes.Rules {
	terms := groupcommit.Terms{Window: q.DedupWindow, PerKey: q.Limits.MaxMessagesPerKey > 0}
	return lanes.Rules{Terms: terms, MaxBytes: q.Limits.MaxBytes, Evict: q.Limits.Overflow == config.OverflowRing}
}

// laneOf returns the lane of a tenant's publishes. A single active consumer without fair shares keeps an order across tenants, so they
// share one lane, unless a tenant that has reached its own limit would then hold up the others.
func laneOf(q *config.Queue, token string) string {
	if q.SingleActiveConsumer && !q.FairShare.Enabled && q.Limits.MaxMessagesPerKey == 0 {
		return ""
	}
	return token
}

// enter stores a message that is no new publish, such as a delayed job that is due. It calls done once.
func (c *Client) enter(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	ticket, _ := c.publisherOf(q.Name).Arrive(lanes.Publish{Lane: laneOf(&q, tokenOf(m))}) // without an id or an order, it is always straight
	ticket.Store(m, rulesOf(&q), done)
}

// enterAndWait stores a message that comes back into a queue. Nothing is evicted for it.
func (c *Client) enterAndWait(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error) {
	q.Limits.Overflow = config.OverflowReject
	return wire.Await(ctx, func(done func(wire.PubAck, error)) { c.enter(q, m, done) })
}

// tokenOf returns the token of a message's tenant.
func tokenOf(m *nats.Msg) string { return m.Subject[strings.LastIndexByte(m.Subject, '.')+1:] }

// leaderAdapter is a queue's leader as a [lanes.Path] needs it.
type leaderAdapter struct {
	c     *Client
	queue string
}

// MakeRoom implements lanes.Leader.
func (r leaderAdapter) MakeRoom(s lanes.Shortage, done func(lanes.Room)) {
	if r.c.Room == nil {
		done(lanes.Full)
		return
	}
	need := queue.Newcomer{Line: s.Line, Messages: s.Messages, Bytes: s.Bytes, SameLine: s.SameLine}
	r.c.Room(r.queue, leader.Room{Newcomer: need, Evict: s.Evict}, func(a *leader.Answer) {
		switch {
		case a == nil:
			done(lanes.NoAnswer)
		case a.Refused == "":
			done(lanes.Made)
		case a.Refused == leader.LowerThanAll:
			done(lanes.LowerThanAll)
		default:
			done(lanes.Full)
		}
	})
}
