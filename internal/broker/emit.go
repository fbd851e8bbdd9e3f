package broker

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/eventstream"
)

// eventIDPrefix starts the JetStream message id of an event that has a publisher's id. It cannot collide with a job's
// id, because no encoded tenant key starts with it.
const eventIDPrefix = "=event:"

// Emit publishes an event, and blocks until JetStream has confirmed that it is stored. The event's topic is p.Kind. The
// subscribers are the queues that are known to get a copy of the event. Emit returns the same errors as
// [Client.Publish], except that it never returns a [wire.FullError].
func (c *Client) Emit(ctx context.Context, p Publication, subscribers []config.Queue) (r Receipt, err error) {
	token, err := names.EncodeKey(p.Key)
	if err != nil {
		return Receipt{}, err
	}
	p.Level, p.Dedup = -1, api.DedupNone // the queues do not deduplicate by the event's id
	m, err := c.buildMessage(new(config.Queue), &p, token, time.Now())
	if err != nil {
		return Receipt{}, err
	}
	m.Subject = c.names.Event(token, p.Kind)
	name := token + ":" + p.Kind + ":" + p.ID
	if err := c.checkSubscribers(m, &p, subscribers, len(name)); err != nil {
		return Receipt{}, err
	}
	claimOfID := &nats.Msg{Subject: c.names.EventClaim(), Header: nats.Header{headers.MsgID: {name}}}
	permits, err := c.admitEvent(m, token, &p, subscribers)
	for _, permit := range permits {
		cancel := permit.AwaitCopy()
		defer func() {
			if permit.Done(); err != nil || r.Duplicate {
				cancel()
			}
		}()
	}
	if err != nil && (p.ID == "" || c.wire.WouldBeNew(claimOfID)) { // a refusal must not deny a stored event
		return Receipt{}, err
	}
	if p.ID != "" {
		if earlier, err := c.claimEventID(ctx, claimOfID, m); err != nil || earlier.Duplicate {
			return Receipt{Seq: earlier.Sequence, Duplicate: earlier.Duplicate}, err
		}
	}
	ack, err := c.storeEvent(ctx, m)
	return Receipt{Seq: ack.Sequence, Duplicate: ack.Duplicate && p.ID != ""}, err
}

// claimEventID sets the Nats-Msg-Id of an event that has a publisher's id. If an earlier event holds that id, the result
// is an ack that reports a duplicate, and the caller must not store the event.
//
// JetStream copies Nats-Msg-Id into the queues, and a queue drops a copy whose id it remembers. An id that is reused
// after the dedup window therefore needs a different Nats-Msg-Id. So an empty message first claims the id for the
// window, and its sequence becomes part of the event's Nats-Msg-Id. All emitters within the window derive the same
// value. If the agent dies after the claim, the claim alone suppresses no event.
//
// The window of an earlier claim can end at any moment. The event stream would then accept a repeat as new, while a
// queue still drops its copy. So an earlier claim is used only if no event has used it yet.
func (c *Client) claimEventID(ctx context.Context, claimOfID, event *nats.Msg) (wire.PubAck, error) {
	for unused := uint64(0); ; {
		claim, err := c.storeEvent(ctx, claimOfID)
		if err != nil {
			return wire.PubAck{}, err
		}
		event.Header[headers.MsgID] = []string{eventIDPrefix + strconv.FormatUint(claim.Sequence, 36) + ":" + claimOfID.Header.Get(headers.MsgID)}
		if !claim.Duplicate || claim.Sequence == unused {
			return wire.PubAck{}, nil
		}
		if earlier, err := c.storeEvent(ctx, wire.ProbeOf(event)); !wire.IsUnknownID(err) {
			return earlier, err
		}
		// Either no event has used the claim, or the stream has just forgotten both. An event is remembered for at least
		// as long as its claim, so claiming again tells which.
		unused = claim.Sequence
	}
}

// checkSubscribers returns an error if one of the subscribed queues could not accept its copy of the event m, because
// of its size or its lock. headroom is the number of bytes that will still be added to m.
func (c *Client) checkSubscribers(m *nats.Msg, p *Publication, subscribers []config.Queue, headroom int) error {
	for i := range subscribers {
		q := &subscribers[i]
		added := headroom + q.SubscriptionBytes()
		if err := c.wire.CheckSize(m, added); err != nil {
			return err
		}
		if limit := q.Limits.MaxBytes; limit > 0 && int64(wire.Size(m)+added) > limit { // the copy would block all later events
			return &api.Error{Code: api.CodePayloadTooLarge, Message: "the event is larger than the limits.max_bytes setting of queue " + q.Name +
				", which subscribes to the topic. Send a smaller payload, or raise that limit"}
		}
	}
	return nil
}

// storeEvent writes m to the event stream, and returns JetStream's ack. If the stream does not respond, storeEvent
// creates it if necessary, and retries for up to leaderTimeout.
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

// Events returns a handle for the event stream, from which subscribed queues copy their events.
func (c *Client) Events() *eventstream.Stream {
	return &eventstream.Stream{Wire: c.wire, Names: c.names, Bucket: c.bucket, Start: c.Streams.SubscriptionStart, Enter: c.enterAndWait}
}
