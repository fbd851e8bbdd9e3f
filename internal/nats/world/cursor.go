package world

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// cursorMinMessages is how many messages a read must return for the next read to use a cursor.
	cursorMinMessages = 256
	// cursorTimeout limits a read through a cursor. Messages that have not arrived by then are read by sequence.
	cursorTimeout = time.Second
	// cursorRetryPause is how long no cursor is tried after creating a consumer has failed. The agent may lack the
	// permission, or the cluster may be electing the meta leader, which creates consumers.
	cursorRetryPause = time.Minute
	// cursorIdleTimeout is how long the server keeps the consumer of an unused cursor.
	cursorIdleTimeout = 10 * time.Second
)

// cursor is a JetStream consumer without acks that serves consecutive large reads of one subject filter. Reading a
// message this way costs the server a third as much as a DIRECT.GET request, and does not delay this agent's other
// requests.
//
// The consumer learns of new messages a moment late, so a cursor cannot prove that there are no more messages. World.mu
// guards the fields.
type cursor struct {
	filter   string
	next     uint64 // the sequence at which the next read starts
	readID   uint64 // the read that is using the cursor; 0 if none is
	received uint64 // how many messages its consumer has delivered
	inbox    string
	sub      *nats.Subscription // nil until there is a consumer
	consumer string
}

// claimCursorLocked finds an idle cursor (a reusable consumer) that is positioned where the read r starts, and reserves
// it for that read. It returns nil if the read is small, or if there is no idle cursor for its filter. If the filter's
// idle cursor is positioned elsewhere, it drops that cursor and returns nil.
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

// advanceCursor prepares a cursor (a reusable consumer) for the next read with the same filter, after the given read
// has ended. If that read was large and returned all requested messages, advanceCursor positions a cursor where the
// read ended. If the read returned fewer messages, advanceCursor drops the cursor that it used.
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

// dropCursorLocked forgets a cursor, and deletes its consumer in the background.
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
		_ = w.Wire.JS.DeleteConsumer(ctx, w.Names.Stream(w.name), c.consumer) // if this fails, the consumer expires
	}()
}

// pullFromCursor requests the messages of r from the cursor's consumer, which it creates if necessary. id identifies
// the read.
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

// ensureConsumer creates the cursor's consumer and subscribes to its messages, unless the cursor already has one.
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
	_ = sub.SetPendingLimits(-1, -1) // the size of each read bounds the buffer
	w.mu.Lock()
	defer w.mu.Unlock()
	c.inbox, c.sub, c.consumer = inbox, sub, consumer.CachedInfo().Name
	if w.cursors[c.filter] != c { // the cursor was dropped meanwhile
		w.dropCursorLocked(c)
	}
	return nil
}

// handleCursorMessage adds a message from the cursor's consumer to the current read. It ends the read when the read is
// full, when a status message ends the pull, or when a message was lost.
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
	if lost { // in transit, so the messages after the gap are useless
		w.finishCursorRead(id)
		return
	}
	got := w.toQueueMessage(&wire.Stored{Subject: m.Subject, Seq: meta.Sequence.Stream, Time: meta.Timestamp, Header: m.Header, Data: m.Data})
	if x := w.addToRead(id, got); x != nil && len(x.messages) == x.Max {
		w.endRead(id, false, nil)
	}
}

// finishCursorRead ends the read with the given id when its cursor's consumer delivers no more messages. If the
// consumer delivered none at all, finishCursorRead drops the cursor and restarts the read without it.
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
