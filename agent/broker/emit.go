package broker

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/nats/eventstream"
	"github.com/fairlead/fairlead/config"
)

// eventIDPrefix begins the id under which an event with a publisher's id is stored. No encoded key begins so.
const eventIDPrefix = "=event:"

// Emit stores an event, whose topic is p.Kind, and returns when JetStream has confirmed it. subscribers are the known queues that will
// get it. The errors are those of [Client.Publish]; a [wire.FullError] is never one of them.
func (c *Client) Emit(ctx context.Context, p Publication, subscribers []config.Queue) (Receipt, error) {
	token, err := names.EncodeKey(p.Key)
	if err != nil {
		return Receipt{}, err
	}
	p.Level, p.Dedup = -1, api.DedupNone // in a queue, the id only names the job
	m, err := c.buildMessage(new(config.Queue), &p, token, time.Now())
	if err != nil {
		return Receipt{}, err
	}
	m.Subject = c.names.Event(token, p.Kind)
	name := token + ":" + p.Kind + ":" + p.ID
	if err := c.checkSubscribers(m, &p, subscribers, len(name)); err != nil {
		return Receipt{}, err
	}
	if p.ID != "" {
		// JetStream copies Nats-Msg-Id into the queues, which drop a copy whose id they remember. So an id that is used again after the
		// window must get another Nats-Msg-Id. An empty message claims the id for the window, and its sequence becomes part of the event's
		// id. Every emitter derives the same one, and a claim without an event suppresses nothing.
		claim, err := c.storeEvent(ctx, &nats.Msg{Subject: c.names.EventClaim(), Header: nats.Header{headers.MsgID: {name}}})
		if err != nil {
			return Receipt{}, err
		}
		m.Header[headers.MsgID] = []string{eventIDPrefix + strconv.FormatUint(claim.Sequence, 36) + ":" + name}
	}
	ack, err := c.storeEvent(ctx, m)
	return Receipt{Seq: ack.Sequence, Duplicate: ack.Duplicate && p.ID != ""}, err
}

// checkSubscribers returns an error if a queue could not take its copy of an event, which has spare more bytes than m.
func (c *Client) checkSubscribers(m *nats.Msg, p *Publication, subscribers []config.Queue, headroom int) error {
	for i := range subscribers {
		q := &subscribers[i]
		added := headroom + q.SubscriptionBytes()
		if err := c.wire.CheckSize(m, added); err != nil {
			return err
		}
		if limit := q.Limits.MaxBytes; limit > 0 && int64(wire.Size(m)+added) > limit { // it would block the events behind it
			return &api.Error{Code: api.CodePayloadTooLarge, Message: "the event is larger than the limits.max_bytes setting of queue " + q.Name +
				", which subscribes to the topic. Send a smaller payload, or raise that limit"}
		}
		if p.Lock != "" {
			if err := c.CheckLocks(q.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeEvent writes a message into the event stream. If nobody answers there, it creates the stream or waits for its leader.
func (c *Client) storeEvent(ctx context.Context, m *nats.Msg) (wire.PubAck, error) {
	for end := time.Now().Add(leaderTimeout); ; time.Sleep(retryInterval) {
		ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { c.wire.Store(m, 0, done) })
		if !errors.Is(err, wire.ErrNobody) || time.Now().After(end) {
			return ack, err
		}
		ensuring, cancel := context.WithDeadline(ctx, end.Add(wire.AnswerWait))
		err = c.Streams.EnsureEvents(ensuring)
		cancel()
		if err != nil {
			return wire.PubAck{}, err
		}
	}
}

// Events returns the agent's view of the event stream.
func (c *Client) Events() *eventstream.Stream {
	return &eventstream.Stream{Wire: c.wire, Names: c.names, Bucket: c.bucket, Start: c.Streams.SubscriptionStart, Enter: c.enterAndWait}
}
