package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/internal/streamfile"
)

const (
	// singleReads is how many messages are cheaper to read one by one than through a consumer.
	singleReads = 64
	// pullMessages and pullBytes bound one pull, and thereby the memory of a backup.
	pullMessages, pullBytes = 4096, 4 << 20
	// consumerTries is how often a cluster is asked for a consumer. It puts each on a replica of its own choice.
	consumerTries = 16
)

var errReplaced = errors.New("during the backup, the stream lost messages or was replaced: run the backup again")

// copier appends the new messages of one stream to a file, pass by pass.
type copier struct {
	stream
	in   *Installation
	file *os.File
	out  *streamfile.Writer

	position uint64 // every message up to this sequence is copied, or was removed
	firstEnd uint64 // the position after the first pass
	passFrom uint64 // the position before the latest pass
	passes   int
	missed   bool // the latest pass has found a sequence without its message
	copied   uint64
	newest   streamfile.Entry // only of a journal
}

// pass copies the messages that the stream holds now.
func (c *copier) pass(ctx context.Context) error {
	c.passFrom, c.missed = c.position, false
	var now description
	err := persist(ctx, func() (err error) {
		now, err = c.in.describe(ctx, c.name)
		return err
	})
	if err == nil && (!now.Created.Equal(c.Created) || now.State.LastSeq < c.position) {
		err = errReplaced
	}
	for end := now.State.LastSeq; err == nil && c.position < end; {
		err = persist(ctx, func() error {
			from := c.position
			if err := c.copyUpTo(ctx, end); !transient(err) || c.position == from {
				return err
			}
			return nil // it has made progress, so patience starts over
		})
	}
	if err != nil {
		return fmt.Errorf("stream %s cannot be copied: %w", c.name, err)
	}
	if c.passes++; c.passes == 1 {
		c.firstEnd = c.position
	}
	return nil
}

// copyUpTo reads in bulk, and then asks the stream's leader for the rest. Only its answer proves that there is no more.
func (c *copier) copyUpTo(ctx context.Context, end uint64) error {
	if end-c.position > singleReads {
		if err := c.consume(ctx, end); err != nil {
			return err
		}
	}
	for c.position < end {
		m, err := c.in.wire.Read(ctx, c.name, wire.Look{Seq: c.position + 1, Filter: ">"})
		if err == nil {
			err = c.add(m, end)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// add takes the stream's next message, or nil if there is none.
func (c *copier) add(m *wire.Stored, end uint64) error {
	if m == nil || m.Seq > end {
		c.position, c.missed = end, true
		return nil
	}
	c.missed = c.missed || m.Seq != c.position+1
	c.position = m.Seq
	c.copied++
	if c.in.reportDue() {
		c.in.report("reading %s: %d of about %d messages", c.name, c.copied, max(c.State.Messages, c.copied))
	}
	e := entryOf(m)
	if c.role == roleJournal {
		c.newest = e
	}
	return c.out.Add(e)
}

func entryOf(m *wire.Stored) streamfile.Entry {
	var e streamfile.Entry
	if len(m.Header) > 0 {
		e.Body = append(e.Body, "NATS/1.0\r\n"...)
		for _, name := range slices.Sorted(maps.Keys(m.Header)) {
			for _, value := range m.Header[name] {
				e.Body = fmt.Appendf(e.Body, "%s: %s\r\n", name, value)
			}
		}
		e.Body = append(e.Body, "\r\n"...)
	}
	e.Name, e.Sequence, e.Timestamp = m.Subject, m.Seq, m.Time.UnixNano()
	e.HeaderSize, e.PayloadSize = int64(len(e.Body)), int64(len(m.Data))
	e.Body = append(e.Body, m.Data...)
	return e
}

// consume copies messages through a consumer, until it reaches end or has no more.
func (c *copier) consume(ctx context.Context, end uint64) error {
	name, err := c.createConsumer(ctx)
	if err != nil {
		return err
	}
	defer c.deleteConsumer(name)
	nc := c.in.wire.NC
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return wire.Translate(err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	subject := "$JS.API.CONSUMER.MSG.NEXT." + c.name + "." + name
	const largestMessage = 72 << 20 // the server's highest max_payload, and the subjects
	for delivered, bytes := uint64(0), pullBytes; c.position < end; {
		request := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, pullMessages, bytes)
		if err := nc.PublishRequest(subject, sub.Subject, request); err != nil {
			return wire.Translate(err)
		}
		n, err := wire.Permitted(ctx, c.in.wire, subject, func(ctx context.Context) (uint64, error) { return c.receive(ctx, sub, delivered, end) })
		switch delivered += n; {
		case err != nil:
			return wire.Translate(err)
		case n > 0:
			bytes = pullBytes
		case bytes == largestMessage:
			return nil
		default: // the next message may be larger than a pull
			bytes = largestMessage
		}
	}
	return nil
}

// receive copies the answer to one pull, and returns how many messages it had. delivered counts those of the earlier pulls.
func (c *copier) receive(ctx context.Context, sub *nats.Subscription, delivered, end uint64) (n uint64, err error) {
	for n < pullMessages && c.position < end {
		wait, cancel := context.WithTimeout(ctx, requestWait+wire.Wait(c.in.wire.NC.MaxPayload()))
		m, err := sub.NextMsgWithContext(wait)
		cancel()
		if err != nil {
			return n, err
		}
		meta, err := m.Metadata()
		if err != nil { // the status that ends a pull
			return n, nil
		}
		if n++; meta.Sequence.Consumer != delivered+n {
			return n, wire.Explain(wire.ErrUnavailable, "a message was lost in transit from NATS")
		}
		if err := c.add(&wire.Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data}, end); err != nil {
			return n, err
		}
	}
	return n, nil
}

// createConsumer creates a consumer on the stream's leader, because another replica may lack messages.
func (c *copier) createConsumer(ctx context.Context) (name string, err error) {
	now, err := c.in.describe(ctx, c.name)
	if err != nil {
		return "", err
	}
	for range consumerTries {
		name = rand.Text()
		request := map[string]any{"stream_name": c.name, "config": jetstream.ConsumerConfig{
			Name: name, Description: "Fairlead backup", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: c.position + 1,
			AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: c.consumerLife(),
		}}
		var created jetstream.ConsumerInfo
		if err := c.in.wire.API(ctx, requestWait, "CONSUMER.CREATE."+c.name+"."+name, request, &created); err != nil {
			return "", err
		}
		if c.Config.Replicas <= 1 || now.Cluster == nil || created.Cluster == nil || created.Cluster.Leader == now.Cluster.Leader {
			return name, nil
		}
		c.deleteConsumer(name)
	}
	return "", wire.Explain(wire.ErrUnavailable, "no consumer could be created on the server that leads the stream")
}

// consumerLife is how long the server keeps a consumer of a backup that was killed.
func (c *copier) consumerLife() time.Duration {
	if limit := c.Config.ConsumerLimits.InactiveThreshold; limit > 0 {
		return min(limit, patience)
	}
	return patience
}

// deleteConsumer does not wait for an answer: the consumer expires anyway.
func (c *copier) deleteConsumer(name string) {
	nc := c.in.wire.NC
	_ = nc.PublishRequest("$JS.API.CONSUMER.DELETE."+c.name+"."+name, nc.NewInbox(), nil)
}
