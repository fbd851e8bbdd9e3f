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

	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// maxSingleReads is the largest number of messages that are read one by one. For so few, creating a consumer would
	// cost more round trips.
	maxSingleReads = 4
	// pullMessages and pullBytes limit the size of one pull request, and so the memory that a backup uses.
	pullMessages, pullBytes = 4096, 4 << 20
	// consumerTries limits the attempts to create a consumer on the stream's leader. A cluster places each new consumer
	// on a replica of its own choice.
	consumerTries = 16
)

var errReplaced = errors.New("during the backup, the stream lost messages or was replaced: run the backup again")

// copier copies one stream into a file. Each pass appends the messages that were stored since the previous pass.
type copier struct {
	stream
	in   *Installation
	file *os.File
	out  *streamfile.Writer

	position   uint64 // every message up to this sequence is copied, or was removed
	firstEnd   uint64 // the stream's last sequence when the first pass began
	passFrom   uint64 // the position before the latest pass
	passes     int
	missed     uint64 // the unexplained gaps that the latest pass found, in sequences
	dueMatcher dueMatcher
	copied     uint64
	newest     streamfile.Entry // the last copied record; set only for a journal
}

// copyNew copies the messages that were stored since its previous call, up to the stream's current end. It counts the
// sequences that no longer have a message in c.missed. It fails if the stream was replaced or has lost its newest
// messages.
func (c *copier) copyNew(ctx context.Context) error {
	c.passFrom, c.missed, c.dueMatcher.unmatched = c.position, 0, 0
	var now streamInfo
	err := retry(ctx, func() (err error) {
		now, err = c.in.describe(ctx, c.name)
		return err
	})
	if err == nil && (!now.Created.Equal(c.Created) || now.State.LastSeq < c.position) {
		err = errReplaced
	}
	for end := now.State.LastSeq; err == nil && c.position < end; {
		err = retry(ctx, func() error {
			from := c.position
			if err := c.copyUpTo(ctx, end); !isTransient(err) || c.position == from {
				return err
			}
			return nil // the attempt made progress, so restart the retry timeout
		})
	}
	if c.passes == 0 {
		c.firstEnd = c.position
	}
	if err == nil && c.missed > 0 && c.supersedesItself() {
		err = c.findSuccessors(ctx)
	}
	if err != nil {
		return fmt.Errorf("stream %s cannot be copied: %w", c.name, err)
	}
	c.passes++
	return nil
}

// copyUpTo copies the stream's messages up to the given sequence. It reads most of them through a consumer. It reads
// the rest one by one from the stream's leader, because only the leader's answer proves that no message is left.
func (c *copier) copyUpTo(ctx context.Context, end uint64) error {
	if end-c.position > maxSingleReads {
		if _, err := c.consume(ctx, end, time.Time{}); err != nil {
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

// add appends the stream's next message m to the backup file. Any sequences between the previous message and m count as
// missed. The end argument is the last sequence to copy. If m is nil or lies beyond that sequence, add writes nothing,
// and only advances the position to that sequence.
func (c *copier) add(m *wire.Stored, end uint64) error {
	if m == nil || m.Seq > end {
		c.missed += end - c.position
		c.position = end
		return nil
	}
	if c.role == roleDelayed {
		c.dueMatcher.record(c.in.names.DelayPrefix(c.queue), m)
	}
	c.missed += m.Seq - c.position - 1
	c.position = m.Seq
	c.copied++
	if c.in.isReportDue() {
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

// consume copies messages through a temporary consumer. It stops when it reaches the given sequence, runs out of
// messages, or passes the deadline. A zero deadline means no limit. It returns true if the server reached the end of
// the stream while it was delivering messages.
func (c *copier) consume(ctx context.Context, end uint64, deadline time.Time) (drained bool, err error) {
	name, err := c.createConsumer(ctx)
	if err != nil {
		return false, err
	}
	defer c.deleteConsumer(name)
	nc := c.in.wire.NC
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return false, wire.Translate(err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	subject := "$JS.API.CONSUMER.MSG.NEXT." + c.name + "." + name
	const largestMessage = 72 << 20 // the server's highest max_payload, plus space for the subjects
	for delivered, bytes := uint64(0), pullBytes; c.position < end && (deadline.IsZero() || time.Now().Before(deadline)); {
		request := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, pullMessages, bytes)
		if err := nc.PublishRequest(subject, sub.Subject, request); err != nil {
			return false, wire.Translate(err)
		}
		got, err := wire.Permitted(ctx, c.in.wire, subject, func(ctx context.Context) (pullResult, error) { return c.receive(ctx, sub, delivered, end) })
		delivered += got.messages
		switch {
		case err != nil:
			return false, wire.Translate(err)
		case got.exhausted: // an empty answer proves nothing: it comes from a counter that can lag
			return got.messages > 0, nil
		case got.messages > 0:
			bytes = pullBytes
		case bytes == largestMessage:
			return false, nil
		default: // the next message may be larger than a pull
			bytes = largestMessage
		}
	}
	return false, nil
}

// pullResult describes the server's answer to one pull request.
type pullResult struct {
	messages  uint64
	exhausted bool // the pull ended because the consumer had no more messages
}

// receive copies the messages that arrive on the subscription in answer to one pull request. It stops at the sequence
// that the last argument gives. The delivered argument is the number of messages from earlier pulls, which is needed to
// detect a message that was lost in transit.
func (c *copier) receive(ctx context.Context, sub *nats.Subscription, delivered, end uint64) (got pullResult, err error) {
	for got.messages < pullMessages && c.position < end {
		wait, cancel := context.WithTimeout(ctx, requestTimeout+wire.Wait(c.in.wire.NC.MaxPayload()))
		m, err := sub.NextMsgWithContext(wait)
		cancel()
		if err != nil {
			return got, err
		}
		meta, err := m.Metadata()
		if err != nil { // the status that ends a pull
			status := m.Header.Get("Status")
			got.exhausted = status == "404" || status == "408"
			return got, nil
		}
		got.messages++
		if meta.Sequence.Consumer != delivered+got.messages {
			return got, wire.Explain(wire.ErrUnavailable, "a message was lost in transit from NATS")
		}
		if err := c.add(&wire.Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data}, end); err != nil {
			return got, err
		}
	}
	return got, nil
}

// createConsumer creates a temporary consumer that starts after the current position, and returns its name. It retries
// until the consumer is on the stream's leader, because another replica may lack messages.
func (c *copier) createConsumer(ctx context.Context) (name string, err error) {
	now, err := c.in.describe(ctx, c.name)
	if err != nil {
		return "", err
	}
	for range consumerTries {
		name = rand.Text()
		request := map[string]any{"stream_name": c.name, "config": jetstream.ConsumerConfig{
			Name: name, Description: "Fairlead backup", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: c.position + 1,
			AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: c.consumerIdleTimeout(),
		}}
		var created jetstream.ConsumerInfo
		if err := c.in.wire.API(ctx, requestTimeout, "CONSUMER.CREATE."+c.name+"."+name, request, &created); err != nil {
			return "", err
		}
		if c.Config.Replicas <= 1 || now.Cluster == nil || created.Cluster == nil || created.Cluster.Leader == now.Cluster.Leader {
			return name, nil
		}
		c.deleteConsumer(name)
	}
	return "", wire.Explain(wire.ErrUnavailable, "no consumer could be created on the server that leads the stream")
}

// consumerIdleTimeout returns how long the server keeps an unused consumer, such as one left by a backup that was
// killed.
func (c *copier) consumerIdleTimeout() time.Duration {
	if limit := c.Config.ConsumerLimits.InactiveThreshold; limit > 0 {
		return min(limit, retryTimeout)
	}
	return retryTimeout
}

// deleteConsumer asks the server to delete a consumer. It does not wait for the answer, because the consumer expires
// anyway.
func (c *copier) deleteConsumer(name string) {
	nc := c.in.wire.NC
	_ = nc.PublishRequest("$JS.API.CONSUMER.DELETE."+c.name+"."+name, nc.NewInbox(), nil)
}
