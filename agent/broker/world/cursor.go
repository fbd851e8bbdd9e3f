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
	// cursorMinMessages is how many a read has to bring for the next one to get a cursor.
	cursorMinMessages = 256
	// cursorTimeout is how long a read with a cursor may take. What it has not brought by then is read by its sequence.
	cursorTimeout = time.Second
	// cursorRetryPause is how long no cursor is tried after the server gave no consumer: this agent may not have the right, or a cluster may be
	// electing who makes them.
	cursorRetryPause = time.Minute
	// cursorIdleTimeout is how long the server keeps one that nobody uses.
	cursorIdleTimeout = 10 * time.Second
)

// cursor goes through many messages: a consumer without acks. Each costs the server a third of a read by sequence, and other requests
// of this agent need not wait for it. What it says of the end of the stream is not relied on: that it learns a moment later. Its fields
// are guarded by the world's lock.
type cursor struct {
	filter   string
	next     uint64 // the message where it goes on
	readID   uint64 // the number of the read that it is used for; 0 is none
	received uint64 // how many messages its consumer has delivered
	inbox    string
	sub      *nats.Subscription // nil until there is a consumer
	consumer string
}

// claimCursorLocked returns the cursor that stands where a read begins, or nil. Small reads, and others of the same filter, leave it alone. The
// world's lock is held.
func (w *World) claimCursorLocked(r queue.Read) *cursor {
	c := w.cursors[r.Filter]
	if c == nil || c.readID > 0 || r.Max < cursorMinMessages {
		return nil
	}
	if c.next != r.From {
		w.dropCursorLocked(c)
		return nil
	}
	c.readID = w.lastReadID
	return c
}

// advanceCursor has the next read go on where this one ended, if it brought all that it was asked for.
func (w *World) advanceCursor(x *pendingRead) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch c := x.cursor; {
	case c != nil && len(x.messages) < x.Max:
		w.dropCursorLocked(c)
	case c != nil:
		c.next, c.readID = x.next, 0
	case w.cursors[x.Filter] == nil && x.Max >= cursorMinMessages && strings.HasSuffix(x.Filter, ">") && time.Since(w.consumerRefusedAt) > cursorRetryPause:
		w.cursors[x.Filter] = &cursor{filter: x.Filter, next: x.next}
	}
}

// dropCursorLocked ends a cursor. The world's lock is held.
func (w *World) dropCursorLocked(c *cursor) {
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

// pullFromCursor asks a cursor for messages.
func (w *World) pullFromCursor(c *cursor, id uint64, r queue.Read) {
	err := w.ensureConsumer(c, r)
	if err == nil {
		body := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, r.Max, byteLimit(r))
		err = w.Wire.NC.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+w.Names.Stream(w.name)+"."+c.consumer, c.inbox+strconv.FormatUint(id, 36), body)
	}
	if err != nil {
		w.finishCursorRead(id)
	}
}

// ensureConsumer makes the consumer of a cursor, if it has none.
func (w *World) ensureConsumer(c *cursor, r queue.Read) error {
	if c.consumer != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), cursorTimeout)
	defer cancel()
	consumer, err := w.Wire.JS.CreateConsumer(ctx, w.Names.Stream(w.name), jetstream.ConsumerConfig{
		Description: "Fairlead reads ahead", FilterSubject: w.Names.SubjectPrefix(w.name) + r.Filter,
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: r.From,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: cursorIdleTimeout,
	})
	if err != nil {
		return err
	}
	inbox := w.Wire.NC.NewInbox() + "."
	sub, err := w.Wire.NC.Subscribe(inbox+"*", func(m *nats.Msg) { w.handleCursorMessage(c, m) })
	if err != nil {
		return err
	}
	_ = sub.SetPendingLimits(-1, -1) // bounded by what is asked for
	w.mu.Lock()
	defer w.mu.Unlock()
	c.inbox, c.sub, c.consumer = inbox, sub, consumer.CachedInfo().Name
	if w.cursors[c.filter] != c { // given up meanwhile
		w.dropCursorLocked(c)
	}
	return nil
}

// handleCursorMessage takes a message from a cursor, or the end of them.
func (w *World) handleCursorMessage(c *cursor, m *nats.Msg) {
	if id, isStatus := strings.CutPrefix(m.Subject, c.inbox); isStatus {
		if n, err := strconv.ParseUint(id, 36, 64); err == nil {
			w.finishCursorRead(n)
		}
		return
	}
	meta, err := m.Metadata()
	if err != nil {
		return
	}
	w.mu.Lock()
	id := c.readID
	c.received++
	lost := meta.Sequence.Consumer != c.received
	w.mu.Unlock()
	if lost { // on the way: what follows the gap is of no use
		w.finishCursorRead(id)
		return
	}
	got := w.toQueueMessage(&wire.Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data})
	if x := w.addToRead(id, got); x != nil && len(x.messages) == x.Max {
		w.endRead(id, false, nil)
	}
}

// finishCursorRead ends a read whose cursor brings no more. If it brought nothing, the messages are read by their sequence.
func (w *World) finishCursorRead(id uint64) {
	w.mu.Lock()
	x := w.openReads[id]
	if x == nil || len(x.messages) > 0 {
		w.mu.Unlock()
		w.endRead(id, false, nil)
		return
	}
	if x.cursor == nil {
		w.mu.Unlock()
		return
	}
	if x.cursor.sub == nil {
		w.consumerRefusedAt = time.Now()
	}
	w.dropCursorLocked(x.cursor)
	x.cursor = nil
	x.timer.Stop()
	delete(w.openReads, id)
	w.mu.Unlock()
	w.startRead(x)
}
