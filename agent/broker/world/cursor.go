package world

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// manyMessages is how many a read has to bring for the next one to get a cursor.
	manyMessages = 256
	// cursorWait is how long a read with a cursor may take. What it has not brought by then is read by its sequence.
	cursorWait = time.Second
	// vainPause is how long no cursor is tried after the server gave no consumer: this agent may not have the right, or a cluster may be
	// electing who makes them.
	vainPause = time.Minute
	// cursorLife is how long the server keeps one that nobody uses.
	cursorLife = 10 * time.Second
)

// cursor goes through many messages: a consumer without acks. Each costs the server a third of a read by sequence, and other requests
// of this agent need not wait for it. What it says of the end of the stream is not relied on: that it learns a moment later. Its fields
// are guarded by the world's lock.
type cursor struct {
	filter   string
	next     uint64 // the message where it goes on
	reading  uint64 // the number of the read that it is used for; 0 is none
	received uint64 // how many messages its consumer has delivered
	inbox    string
	sub      *nats.Subscription // nil until there is a consumer
	consumer string
}

// cursorFor returns the cursor that stands where a read begins, or nil. Small reads, and others of the same filter, leave it alone. The
// world's lock is held.
func (w *World) cursorFor(r queue.Read) *cursor {
	c := w.cursors[r.Filter]
	if c == nil || c.reading > 0 || r.Max < manyMessages {
		return nil
	}
	if c.next != r.From {
		w.drop(c)
		return nil
	}
	c.reading = w.number
	return c
}

// goOn has the next read go on where this one ended, if it brought all that it was asked for.
func (w *World) goOn(x *reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch c := x.cursor; {
	case c != nil && len(x.messages) < x.Max:
		w.drop(c)
	case c != nil:
		c.next, c.reading = x.next, 0
	case w.cursors[x.Filter] == nil && x.Max >= manyMessages && strings.HasSuffix(x.Filter, ">") && time.Since(w.vain) > vainPause:
		w.cursors[x.Filter] = &cursor{filter: x.Filter, next: x.next}
	}
}

// drop ends a cursor. The world's lock is held.
func (w *World) drop(c *cursor) {
	if w.cursors[c.filter] == c {
		delete(w.cursors, c.filter)
	}
	if c.sub == nil {
		return
	}
	_ = c.sub.Unsubscribe()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), wire.AnswerWait)
		defer cancel()
		_ = w.Wire.JS.DeleteConsumer(ctx, w.Names.Stream(w.name), c.consumer) // else it goes by itself
	}()
}

// follow asks a cursor for messages.
func (w *World) follow(c *cursor, id uint64, r queue.Read) {
	err := w.consume(c, r)
	if err == nil {
		body := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, r.Max, bytesOf(r))
		err = w.Wire.NC.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+w.Names.Stream(w.name)+"."+c.consumer, c.inbox+strconv.FormatUint(id, 36), body)
	}
	if err != nil {
		w.cursorOver(id)
	}
}

// consume makes the consumer of a cursor, if it has none.
func (w *World) consume(c *cursor, r queue.Read) error {
	if c.consumer != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), cursorWait)
	defer cancel()
	consumer, err := w.Wire.JS.CreateConsumer(ctx, w.Names.Stream(w.name), jetstream.ConsumerConfig{
		Description: "Fairlead reads ahead", FilterSubject: w.Names.SubjectPrefix(w.name) + r.Filter,
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: r.From,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: cursorLife,
	})
	if err != nil {
		return err
	}
	inbox := w.Wire.NC.NewInbox() + "."
	sub, err := w.Wire.NC.Subscribe(inbox+"*", func(m *nats.Msg) { w.brought(c, m) })
	if err != nil {
		return err
	}
	_ = sub.SetPendingLimits(-1, -1) // bounded by what is asked for
	w.mu.Lock()
	defer w.mu.Unlock()
	c.inbox, c.sub, c.consumer = inbox, sub, consumer.CachedInfo().Name
	if w.cursors[c.filter] != c { // given up meanwhile
		w.drop(c)
	}
	return nil
}

// brought takes a message from a cursor, or the end of them.
func (w *World) brought(c *cursor, m *nats.Msg) {
	if id, isStatus := strings.CutPrefix(m.Subject, c.inbox); isStatus {
		if n, err := strconv.ParseUint(id, 36, 64); err == nil {
			w.cursorOver(n)
		}
		return
	}
	meta, err := m.Metadata()
	if err != nil {
		return
	}
	w.mu.Lock()
	id := c.reading
	c.received++
	lost := meta.Sequence.Consumer != c.received
	w.mu.Unlock()
	if lost { // on the way: what follows the gap is of no use
		w.cursorOver(id)
		return
	}
	got := w.message(&wire.Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data})
	if x := w.add(id, got); x != nil && len(x.messages) == x.Max {
		w.readOver(id, false, nil)
	}
}

// cursorOver ends a read whose cursor brings no more. If it brought nothing, the messages are read by their sequence.
func (w *World) cursorOver(id uint64) {
	w.mu.Lock()
	x := w.open[id]
	if x == nil || len(x.messages) > 0 {
		w.mu.Unlock()
		w.readOver(id, false, nil)
		return
	}
	if x.cursor == nil {
		w.mu.Unlock()
		return
	}
	if x.cursor.sub == nil {
		w.vain = time.Now()
	}
	w.drop(x.cursor)
	x.cursor = nil
	x.timer.Stop()
	delete(w.open, id)
	w.mu.Unlock()
	w.begin(x)
}
