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

// reading is a read of messages that is under way. Its fields are guarded by the world's lock while it is open.
type reading struct {
	queue.Read
	cursor   *cursor // that the messages come from; nil: they are read by their sequence
	messages []*queue.Message
	next     uint64
	mirrored int // how often a mirror has answered
	done     func([]*queue.Message, bool, error)
	timer    *time.Timer
}

const (
	// readBytes bounds what one read brings.
	readBytes = 4 << 20
	// readWait is how long a read may take without a message.
	readWait = 5 * time.Second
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
	x := &reading{Read: r, next: r.From, done: done}
	// An agent that does not lead reads only large payloads, by sequence, and has yet to find out where the stream is.
	if r.Sure || w.onlyLeader(x) || r.Filter == "" && !w.Wire.Local(w.Names.Stream(w.name)) {
		w.confirm(x)
		return
	}
	w.begin(x)
}

// begin sends a read under a new number, so that late answers to an earlier try are dropped.
func (w *World) begin(x *reading) {
	w.mu.Lock()
	w.number++
	id := w.number
	w.open[id] = x
	if c := w.cursorFor(x.Read); c != nil {
		x.cursor = c
		x.timer = time.AfterFunc(cursorWait, func() { w.cursorOver(id) })
		w.mu.Unlock()
		go w.follow(c, id, x.Read)
		return
	}
	if !w.Wire.DirectSafe(w.Names.Stream(w.name)) {
		delete(w.open, id)
		w.mu.Unlock()
		go w.readByConsumer(x)
		return
	}
	x.timer = time.AfterFunc(readWait, func() {
		w.Wire.DistrustDirect()
		w.readOver(id, false, wire.ErrOutcomeUnknown)
	})
	w.mu.Unlock()
	w.readBySequence(id, x.Read)
}

func (w *World) readBySequence(id uint64, r queue.Read) {
	body := fmt.Sprintf(`{"seq":%d}`, r.From)
	if r.Filter != "" {
		filter, _ := json.Marshal(w.Names.SubjectPrefix(w.name) + r.Filter) // cannot fail: a string
		body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s,"batch":%d,"max_bytes":%d}`, r.From, filter, r.Max, bytesOf(r))
		if r.Max == 1 { // a batch costs several times as much
			body = fmt.Sprintf(`{"seq":%d,"next_by_subj":%s}`, r.From, filter)
		}
	}
	if err := w.Wire.NC.PublishRequest("$JS.API.DIRECT.GET."+w.Names.Stream(w.name), w.inbox+"r"+strconv.FormatUint(id, 36), []byte(body)); err != nil {
		w.readOver(id, false, err)
	}
}

// readAnswered takes a message of a direct read, or the end of them.
func (w *World) readAnswered(text string, m *nats.Msg) {
	id, err := strconv.ParseUint(text[1:], 36, 64)
	if err != nil {
		return
	}
	sender, status := lastOf(m.Header["Nats-Stream"]), m.Header.Get("Status") // a publisher may set a Status header too
	switch {
	case sender == "" && status != "204" && status != "404":
		w.readOver(id, false, fmt.Errorf("%w: %s %s", wire.ErrUnavailable, status, m.Header.Get("Description")))
	case sender != "" && sender != w.Names.Stream(w.name):
		w.avoidMirror(id)
	case !w.follows(id, m.Header):
		w.readOver(id, false, nil)
	case sender == "": // a batch also ends at a message that the server cannot read, and then its count is not used up
		w.readOver(id, cmp.Or(lastOf(m.Header["Nats-Num-Pending"]), "0") == "0", nil)
	default:
		at := markOf(m.Header)
		got := w.message(&wire.Stored{Subject: lastOf(m.Header["Nats-Subject"]), Seq: at.Seq, Time: at.At, Header: m.Header, Data: m.Data})
		if x := w.add(id, got); x != nil && x.single() {
			w.readOver(id, false, nil)
		}
	}
}

// bytesOf is about how many bytes a read may bring.
func bytesOf(r queue.Read) int { return cmp.Or(r.Bytes, readBytes) }

func (x *reading) single() bool { return x.Filter == "" || x.Max == 1 }

// follows reports whether a part of a batch comes right after the last one received: NATS may drop messages between servers.
func (w *World) follows(id uint64, h nats.Header) bool {
	before, _ := strconv.ParseUint(lastOf(h["Nats-Last-Sequence"]), 10, 64)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch x := w.open[id]; {
	case x == nil || x.single():
		return true
	case len(x.messages) == 0:
		return before == 0
	default:
		return before == x.next-1
	}
}

// add notes a message that a read has brought. It returns nil when nobody waits for it any more.
func (w *World) add(id uint64, m *queue.Message) *reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.open[id]
	if x != nil {
		x.messages = append(x.messages, m)
		x.next = m.Seq + 1
	}
	return x
}

// detach stops listening for the answers to a read. It returns nil if the read is over already.
func (w *World) detach(id uint64) *reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.open[id]
	if x != nil {
		delete(w.open, id)
		x.timer.Stop()
	}
	return x
}

// avoidMirror repeats a read that a mirror has answered.
func (w *World) avoidMirror(id uint64) {
	x := w.detach(id)
	if x == nil {
		return
	}
	x.mirrored++
	switch {
	case x.single():
		w.confirm(x)
	case x.mirrored < directTries:
		w.begin(x)
	default:
		go w.readByConsumer(x)
	}
}

// readByConsumer serves a read without direct reads. Where no consumer is to be had, the stream's leader gives one message.
func (w *World) readByConsumer(x *reading) {
	ctx, cancel := context.WithTimeout(context.Background(), readWait)
	defer cancel()
	list, err := w.Wire.Consume(ctx, w.Names.Stream(w.name), w.lookOf(x), x.Max-len(x.messages), bytesOf(x.Read))
	if err != nil || len(list) == 0 {
		w.confirm(x)
		return
	}
	for _, s := range list {
		x.messages = append(x.messages, w.message(s))
		x.next = s.Seq + 1
	}
	w.conclude(x, false, nil)
}

// readOver ends a read. ended is true when the server that answered sent all that it was going to.
func (w *World) readOver(id uint64, ended bool, err error) {
	if x := w.detach(id); x != nil {
		w.conclude(x, ended, err)
	}
}

func (w *World) conclude(x *reading, ended bool, err error) {
	size := 0
	for _, m := range x.messages {
		size += m.Size + len(m.Line)
	}
	enough := len(x.messages) > 0 && (size >= bytesOf(x.Read)/2 || x.Last > 0 && x.next > x.Last)
	complete := ended && len(x.messages) < x.Max && !enough
	if x.cursor != nil || len(x.messages) == x.Max {
		w.goOn(x)
	}
	w.vouched(x, func() {
		if complete && (len(x.messages) == 0 || w.replicas.Load() != 1) {
			w.confirm(x)
			return
		}
		w.loop.Post(func() { x.done(x.messages, complete, err) })
	})
}

// confirm ends a read by asking the stream's leader for the next message.
func (w *World) confirm(x *reading) {
	w.get(w.Names.Stream(w.name), w.lookOf(x), func(s *wire.Stored, err error) {
		if s != nil {
			x.messages = append(x.messages, w.message(s))
		}
		x.done(x.messages, s == nil && err == nil, err)
	})
}

// lookOf names the next message of a read.
func (w *World) lookOf(x *reading) wire.Look {
	look := wire.Look{Seq: x.next}
	if x.Filter != "" {
		look.Filter = w.Names.SubjectPrefix(w.name) + x.Filter
	}
	return look
}
