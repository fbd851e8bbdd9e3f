package world

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// pendingRead is the state of an unfinished read from the queue's stream. While the read is registered in
// World.openReads, World.mu guards its fields.
type pendingRead struct {
	queue.Read
	cursor        *cursor // the source of the messages; nil if they are read by sequence
	messages      []*queue.Message
	next          uint64
	mirrorReplies int // how many tries a mirror has answered
	done          func([]*queue.Message, bool, error)
	timer         *time.Timer
}

const (
	// defaultReadBytes limits the size of a read that sets no limit of its own.
	defaultReadBytes = 4 << 20
	// readTimeout is how long a read may wait for the server.
	readTimeout = 5 * time.Second
	// directTries is how many times a batch is requested with a direct read while mirrors keep answering. The server
	// picks the responder at random, but across a gateway it always prefers a local mirror.
	directTries = 3
)

// Read reads the requested messages from the queue's stream. It passes them to done, together with whether it reached
// the end of the matching messages.
//
// It normally uses DIRECT.GET, which any replica or mirror of the stream can answer. So it does not trust every reply:
//
//   - A mirror can lag, filter, rename subjects or drop old messages, so its replies are discarded.
//   - A replica can hold different messages than the stream's leader, so its messages are verified; see verifyRead.
//   - A "no more messages" reply does not name its sender, which might be a mirror or a lagging replica. So only the
//     stream's leader can confirm the end.
func (w *World) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	x := &pendingRead{Read: r, next: r.From, done: done}
	// An agent that does not lead the queue reads only large payloads, by sequence. It may not know yet whether the
	// stream is remote.
	if r.Sure || w.shouldReadAtLeader(x) || r.Filter == "" && !w.Wire.Local(w.Names.Stream(w.name)) {
		w.finishAtLeader(x)
		return
	}
	w.startRead(x)
}

// startRead begins one try of a read from the queue's stream. It uses a cursor (a reusable consumer), a temporary
// consumer or a DIRECT.GET request. Each try gets a new id, so that late replies to an earlier try are dropped.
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

// readBySequence sends r as a DIRECT.GET request. The replies go to handleDirectReply.
func (w *World) readBySequence(id uint64, r queue.Read) {
	body := fmt.Sprintf(`{"seq":%d}`, r.From)
	if r.Filter != "" {
		filter, _ := json.Marshal(w.Names.SubjectPrefix(w.name) + r.Filter) // cannot fail: a string
		body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s,"batch":%d,"max_bytes":%d}`, r.From, filter, r.Max, byteLimit(r))
		if r.Max == 1 { // a batch request costs several times as much
			body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s}`, r.From, filter)
		}
	}
	if err := w.Wire.NC.PublishRequest("$JS.API.DIRECT.GET."+w.Names.Stream(w.name), w.inbox+"r"+strconv.FormatUint(id, 36), []byte(body)); err != nil {
		w.endRead(id, false, err)
	}
}

// handleDirectReply processes one reply to a DIRECT.GET request. The reply is a message, the end of the batch, or an
// error. The first argument is the last token of the reply's subject, which contains the id of the read.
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
	// A batch also ends at a message that the server cannot read. The pending count is then above zero.
	case sender == "":
		w.endRead(id, cmp.Or(lastValue(m.Header["Nats-Num-Pending"]), "0") == "0", nil)
	default:
		at := markOf(m.Header)
		got := w.toQueueMessage(&wire.Stored{Subject: lastValue(m.Header["Nats-Subject"]), Seq: at.Seq, Time: at.At, Header: m.Header, Data: m.Data})
		if x := w.addToRead(id, got); x != nil && x.isSingle() {
			w.endRead(id, false, nil)
		}
	}
}

// byteLimit returns the approximate number of bytes at which the read r stops.
func byteLimit(r queue.Read) int { return cmp.Or(r.Bytes, defaultReadBytes) }

func (x *pendingRead) isSingle() bool { return x.Filter == "" || x.Max == 1 }

// isNextInBatch reports whether a reply directly follows the last message that the read with the given id has received.
// It detects gaps, which occur because NATS can drop messages between servers.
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

// addToRead appends m to the messages of the read with the given id, and returns that read. It returns nil if the read
// has already ended.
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

// detachRead unregisters and returns the read with the given id, so that further replies to it are ignored. It returns
// nil if the read has already ended.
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

// retryAfterMirror repeats a read that was answered by a mirror of the stream, whose messages cannot be trusted. A read
// of one message is sent to the stream's leader instead. A read of a batch is tried with DIRECT.GET up to directTries
// times, and then through a consumer.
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

// readByConsumer serves the read x through a temporary consumer instead of direct reads. If the consumer fails or
// returns nothing, it asks the stream's leader for one message.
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

// endRead completes the read with the given id, unless it is already complete. The ended argument is true if the
// responding server signalled that it has no more messages to send.
func (w *World) endRead(id uint64, ended bool, err error) {
	if x := w.detachRead(id); x != nil {
		w.completeRead(x, ended, err)
	}
}

// completeRead verifies the messages that a read has returned, and passes them to the read's callback.
//
// If the read seems to have reached the end of the stream, completeRead first confirms that with the stream's leader,
// because the reply might have come from a mirror or a lagging replica. It skips the confirmation only if the read
// returned messages and the stream has one replica.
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

// finishAtLeader asks the stream's leader for the next message of the read x, and then calls x's callback. The read is
// reported as complete if there is no next message.
func (w *World) finishAtLeader(x *pendingRead) {
	w.getMessage(w.Names.Stream(w.name), w.nextLook(x), func(s *wire.Stored, err error) {
		if s != nil {
			x.messages = append(x.messages, w.toQueueMessage(s))
		}
		x.done(x.messages, s == nil && err == nil, err)
	})
}

// nextLook returns the query that selects the next message of the read x.
func (w *World) nextLook(x *pendingRead) wire.Look {
	look := wire.Look{Seq: x.next}
	if x.Filter != "" {
		look.Filter = w.Names.SubjectPrefix(w.name) + x.Filter
	}
	return look
}
