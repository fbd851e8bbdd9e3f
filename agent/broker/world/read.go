package world

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
)

// pendingRead is a read of messages that is under way. Its fields are guarded by the world's lock while it is open.
type pendingRead struct {
	queue.Read
	cursor        *cursor // that the messages come from; nil: they are read by their sequence
	messages      []*queue.Message
	next          uint64
	mirrorReplies int // how often a mirror has answered
	done          func([]*queue.Message, bool, error)
	timer         *time.Timer
}

const (
	// defaultReadBytes bounds what one read brings.
	defaultReadBytes = 4 << 20
	// readTimeout is how long a read may take without a message.
	readTimeout = 5 * time.Second
	// directTries is how often a batch is asked for directly while mirrors answer. The server picks who answers at random, but
	// across a gateway it always prefers a local mirror.
	directTries = 3
)

// Read implements leader.World.
//
// Any replica of the stream, and any mirror of it, may answer a direct read. A mirror can lag, filter, rename subjects or drop
// old messages, so nothing it says is used. A replica can lag, so its "no more" does not count, and it can differ: see vouched. An answer
// without a message does not name its sender, so only the stream's leader can confirm it.
func (w *World) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	x := &pendingRead{Read: r, next: r.From, done: done}
	// An agent that does not lead reads only large payloads, by sequence, and has yet to find out where the stream is.
	if r.Sure || w.shouldReadAtLeader(x) || r.Filter == "" && !w.Wire.Local(w.Names.Stream(w.name)) {
		w.finishAtLeader(x)
		return
	}
	w.startRead(x)
}

// startRead sends a read under a new number, so that late answers to an earlier try are dropped.
func (w *World) startRead(x *pendingRead) {
	w.mu.Lock()
	w.lastReadID++
	id := w.lastReadID
	w.openReads[id] = x
	if c := w.claimCursorLocked(x.Read); c != nil {
		x.cursor = c
		x.timer = time.AfterFunc(cursorTimeout, func() { w.finishCursorRead(id) })
		w.mu.Unlock()
		go w.pullFromCursor(c, id, x.Read)
		return
	}
	if !w.Wire.DirectSafe(w.Names.Stream(w.name)) {
		delete(w.openReads, id)
		w.mu.Unlock()
		go w.readByConsumer(x)
		return
	}
	x.timer = time.AfterFunc(readTimeout, func() {
		w.Wire.DistrustDirect()
		w.endRead(id, false, wire.ErrOutcomeUnknown)
	})
	w.mu.Unlock()
	w.readBySequence(id, x.Read)
}

func (w *World) readBySequence(id uint64, r queue.Read) {
	body := fmt.Sprintf(`{"seq":%d}`, r.From)
	if r.Filter != "" {
		filter, _ := json.Marshal(w.Names.SubjectPrefix(w.name) + r.Filter) // cannot fail: a string
		body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s,"batch":%d,"max_bytes":%d}`, r.From, filter, r.Max, byteLimit(r))
		if r.Max == 1 { // a batch costs several times as much
			body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s}`, r.From, filter)
		}
	}
	if err := w.Wire.NC.PublishRequest("$JS.API.DIRECT.GET."+w.Names.Stream(w.name), w.inbox+"r"+strconv.FormatUint(id, 36), []byte(body)); err != nil {
		w.endRead(id, false, err)
	}
}

// handleDirectReply takes a message of a direct read, or the end of them.
func (w *World) handleDirectReply(text string, m *nats.Msg) {
	id, err := strconv.ParseUint(text[1:], 36, 64)
	if err != nil {
		return
	}
	sender, status := lastValue(m.Header["Nats-Stream"]), m.Header.Get("Status") // a publisher may set a Status header too
	switch {
	case sender == "" && status != "204" && status != "404":
		w.endRead(id, false, fmt.Errorf("%w: %s %s", wire.ErrUnavailable, status, m.Header.Get("Description")))
	case sender != "" && sender != w.Names.Stream(w.name):
		w.retryAfterMirror(id)
	case !w.isNextInBatch(id, m.Header):
		w.endRead(id, false, nil)
	case sender == "": // a batch also ends at a message that the server cannot read, and then its count is not used up
		w.endRead(id, cmp.Or(lastValue(m.Header["Nats-Num-Pending"]), "0") == "0", nil)
	default:
		at := markOf(m.Header)
		got := w.toQueueMessage(&wire.Stored{Subject: lastValue(m.Header["Nats-Subject"]), Seq: at.Seq, Time: at.At, Header: m.Header, Data: m.Data})
		if x := w.addToRead(id, got); x != nil && x.isSingle() {
			w.endRead(id, false, nil)
		}
	}
}

// byteLimit is about how many bytes a read may bring.
func byteLimit(r queue.Read) int { return cmp.Or(r.Bytes, defaultReadBytes) }

func (x *pendingRead) isSingle() bool { return x.Filter == "" || x.Max == 1 }

// isNextInBatch reports whether a part of a batch comes right after the last one received: NATS may drop messages between servers.
func (w *World) isNextInBatch(id uint64, h nats.Header) bool {
	before, _ := strconv.ParseUint(lastValue(h["Nats-Last-Sequence"]), 10, 64)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch x := w.openReads[id]; {
	case x == nil || x.isSingle():
		return true
	case len(x.messages) == 0:
		return before == 0
	default:
		return before == x.next-1
	}
}

// addToRead notes a message that a read has brought. It returns nil when nobody waits for it any more.
func (w *World) addToRead(id uint64, m *queue.Message) *pendingRead {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.openReads[id]
	if x != nil {
		x.messages = append(x.messages, m)
		x.next = m.Seq + 1
	}
	return x
}

// detachRead stops listening for the answers to a read. It returns nil if the read is over already.
func (w *World) detachRead(id uint64) *pendingRead {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.openReads[id]
	if x != nil {
		delete(w.openReads, id)
		x.timer.Stop()
	}
	return x
}

// retryAfterMirror repeats a read that a mirror has answered.
func (w *World) retryAfterMirror(id uint64) {
	x := w.detachRead(id)
	if x == nil {
		return
	}
	x.mirrorReplies++
	switch {
	case x.isSingle():
		w.finishAtLeader(x)
	case x.mirrorReplies < directTries:
		w.startRead(x)
	default:
		go w.readByConsumer(x)
	}
}

// readByConsumer serves a read without direct reads. Where no consumer is to be had, the stream's leader gives one message.
func (w *World) readByConsumer(x *pendingRead) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	list, err := w.Wire.Consume(ctx, w.Names.Stream(w.name), w.nextLook(x), x.Max-len(x.messages), byteLimit(x.Read))
	if err != nil || len(list) == 0 {
		w.finishAtLeader(x)
		return
	}
	for _, s := range list {
		x.messages = append(x.messages, w.toQueueMessage(s))
		x.next = s.Seq + 1
	}
	w.completeRead(x, false, nil)
}

// endRead ends a read. ended is true when the server that answered sent all that it was going to.
func (w *World) endRead(id uint64, ended bool, err error) {
	if x := w.detachRead(id); x != nil {
		w.completeRead(x, ended, err)
	}
}

func (w *World) completeRead(x *pendingRead, ended bool, err error) {
	size := 0
	for _, m := range x.messages {
		size += m.Size + len(m.Line)
	}
	enough := len(x.messages) > 0 && (size >= byteLimit(x.Read)/2 || x.Last > 0 && x.next > x.Last)
	complete := ended && len(x.messages) < x.Max && !enough
	if x.cursor != nil || len(x.messages) == x.Max {
		w.advanceCursor(x)
	}
	w.verifyRead(x, func() {
		if complete && (len(x.messages) == 0 || w.replicas.Load() != 1) {
			w.finishAtLeader(x)
			return
		}
		w.loop.Post(func() { x.done(x.messages, complete, err) })
	})
}

// finishAtLeader ends a read by asking the stream's leader for the next message.
func (w *World) finishAtLeader(x *pendingRead) {
	w.getMessage(w.Names.Stream(w.name), w.nextLook(x), func(s *wire.Stored, err error) {
		if s != nil {
			x.messages = append(x.messages, w.toQueueMessage(s))
		}
		x.done(x.messages, s == nil && err == nil, err)
	})
}

// nextLook names the next message of a read.
func (w *World) nextLook(x *pendingRead) wire.Look {
	look := wire.Look{Seq: x.next}
	if x.Filter != "" {
		look.Filter = w.Names.SubjectPrefix(w.name) + x.Filter
	}
	return look
}
