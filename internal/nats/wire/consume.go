package wire

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// consumerIdleTimeout is how long the server keeps an unused consumer that this agent fails to delete.
const consumerIdleTimeout = 10 * time.Second

// Consume reads up to limit messages through a short-lived consumer, starting with the message that l selects. It stops
// at about maxBytes, or at the server's max_payload if that is larger.
//
// Unlike a direct read, a consumer is never served by a mirror, and it delivers messages exactly as they were stored.
// In a cluster it may run on a lagging replica, so an empty result does not prove that there is no message.
func (w *Wire) Consume(ctx context.Context, stream string, l Look, limit, maxBytes int) ([]*Stored, error) {
	name := rand.Text()
	var created struct {
		Pending int `json:"num_pending"`
	}
	request := map[string]any{"stream_name": stream, "config": l.consumerConfig(name)}
	if err := w.API(ctx, AnswerWait, "CONSUMER.CREATE."+stream+"."+name, request, &created); err != nil {
		return nil, fmt.Errorf("stream %s cannot be read: %w", stream, err)
	}
	inbox := w.NC.NewInbox()
	defer func() { _ = w.NC.PublishRequest("$JS.API.CONSUMER.DELETE."+stream+"."+name, inbox, nil) }() // if this fails, the consumer expires
	if created.Pending == 0 {
		return nil, nil
	}
	sub, err := w.NC.SubscribeSync(inbox)
	if err != nil {
		return nil, Translate(err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	limit = min(limit, created.Pending)
	const envelope = 8 << 10 // the server counts subjects too, and the largest message must fit
	body := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, limit, max(int64(maxBytes), w.NC.MaxPayload()+envelope))
	if err := w.NC.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+name, inbox, body); err != nil {
		return nil, Translate(err)
	}
	list, err := receiveBatch(ctx, sub, limit)
	if len(list) > 0 && l.isExact() && list[0].Seq != l.Seq {
		return nil, nil
	}
	return list, err
}

// receiveBatch receives up to limit messages in reply to one pull request. It stops at a gap in the consumer's
// sequence, which means that a message was lost in transit. It returns an error only if it received no message.
func receiveBatch(ctx context.Context, sub *nats.Subscription, limit int) (list []*Stored, err error) {
	for len(list) < limit && err == nil {
		var m *nats.Msg
		if m, err = sub.NextMsgWithContext(ctx); err != nil {
			break
		}
		meta, notMessage := m.Metadata()
		switch {
		case notMessage != nil: // the status that ends the pull
			err = fmt.Errorf("the JetStream consumer answered with status %s %s", m.Header.Get("Status"), m.Header.Get("Description"))
		case meta.Sequence.Consumer != uint64(len(list))+1:
			err = errors.New("a message was lost between NATS and the agent")
		default:
			list = append(list, &Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data})
		}
	}
	if len(list) > 0 {
		return list, nil
	}
	return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// isExact reports whether l selects only the message at Seq, and not the next match after it.
func (l Look) isExact() bool { return l.Filter == "" && l.Last == "" && l.Time == nil }

// consumerConfig returns the configuration of a temporary consumer that starts at the message that l selects.
func (l Look) consumerConfig(name string) jetstream.ConsumerConfig {
	c := jetstream.ConsumerConfig{
		Name: name, Description: "Fairlead reads messages", FilterSubject: l.Filter,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: consumerIdleTimeout,
	}
	switch {
	case l.Last != "":
		c.DeliverPolicy, c.FilterSubject = jetstream.DeliverLastPolicy, l.Last
	case l.Time != nil:
		c.DeliverPolicy, c.OptStartTime = jetstream.DeliverByStartTimePolicy, l.Time
	default:
		c.DeliverPolicy, c.OptStartSeq = jetstream.DeliverByStartSequencePolicy, max(l.Seq, 1)
	}
	return c
}
