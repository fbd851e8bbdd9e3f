package world

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// packet batches several requests to a queue's leader, or several of the leader's answers to one agent. The batch is
// sent as one NATS message, because the overhead of a message is much larger than the cost of its contents. A packet
// must be used only on the event loop.
//
// Each request or answer is encoded as the request's id, a JSON section and a binary section. The binary section has
// one row for each job, because that data would be expensive as JSON. A binary field is either a varint, or a length
// followed by that many bytes. Add new fields to the JSON section, where the previous release ignores them.
type packet struct {
	subject, reply string
	parts          []func([]byte) []byte // each appends its encoding to a buffer
}

const (
	// packetFlushSize is the size at which a NATS message is sent, and the remaining parts go into the next one.
	packetFlushSize = 64 << 10
	// maxInlinePayload is the largest job payload that is sent inside an answer.
	maxInlinePayload = 64 << 10
)

// addPart adds a request or an answer to a packet, in the form of a function that encodes it. The packet is sent only
// after the event loop has handled all events that are already queued. Anything that those events add is thus sent in
// the same NATS message.
func (w *World) addPart(p *packet, part func([]byte) []byte) {
	if p.parts = append(p.parts, part); len(p.parts) == 1 {
		w.loop.Soon(func() { w.send(p) })
	}
}

func (w *World) send(p *packet) {
	w.scratch = p.split(w.scratch[:0], w.MaxPayload(), func(data []byte) { w.publish(p, data) })
	p.parts = nil
}

// split encodes the packet's requests or answers into messages of at most limit bytes, and passes each message to the
// callback. A message exceeds the limit only if one request or answer is too large by itself. split uses b as its
// buffer, and returns the buffer for reuse.
func (p *packet) split(b []byte, limit int, send func([]byte)) []byte {
	for i, part := range p.parts {
		before := len(b)
		b = part(b)
		if len(b) > limit && before > 0 {
			send(b[:before])
			b = append(b[:0], b[before:]...)
		}
		if len(b) >= packetFlushSize || i == len(p.parts)-1 {
			send(b)
			b = b[:0]
		}
	}
	return b
}

func appendText[T ~string | ~[]byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendTime(b []byte, t time.Time) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.Unix())), uint64(t.Nanosecond()))
}

func appendFlag(b []byte, set bool) []byte {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}

// appendRequest appends the encoding of request r, with the given id, to b. readRequest decodes its binary fields.
func appendRequest(b []byte, id uint64, r *leader.Request) []byte {
	text := requestJSON(r)
	b = appendText(binary.AppendUvarint(b, id), text)
	b = binary.AppendUvarint(b, uint64(r.Term))
	b = appendText(b, r.Boot)
	if b = appendFlag(b, r.Take != nil); r.Take != nil {
		b = binary.AppendUvarint(b, r.Take.No)
		b = binary.AppendUvarint(b, uint64(r.Take.Max))
		b = binary.AppendUvarint(b, r.Take.Fence)
		b = binary.AppendUvarint(b, r.Take.After)
		b = appendFlag(b, r.Take.Sure)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Settle)))
	for i := range r.Settle {
		s := &r.Settle[i]
		b = binary.AppendUvarint(b, s.Seq)
		b = appendText(b, s.Boot)
		b = binary.AppendUvarint(b, s.Take)
		b = appendText(b, compatibleResult(s.Result))
		b = binary.AppendUvarint(b, uint64(s.Delay))
		b = appendText(b, s.Reason)
		b = binary.AppendUvarint(b, s.Fence)
		b = appendFlag(b, s.Again)
		b = appendText(b, s.By)
	}
	return b
}

// appendWakeup appends a wake-up to b. With a wake-up, the leader tells an agent that jobs are available, after that
// agent's request had found none. It is encoded as an empty answer with the id of that request.
func appendWakeup(b []byte, id uint64) []byte { return appendText(binary.AppendUvarint(b, id), "") }

// appendAnswer encodes the leader's answer to the request with the given id, and appends it to b. It omits the job
// payloads that would grow b beyond maxBytes.
func appendAnswer(b []byte, id uint64, a *leader.Answer, maxBytes int) []byte {
	text := answerJSON(a)
	b = appendText(binary.AppendUvarint(b, id), text)
	b = binary.AppendUvarint(b, uint64(a.Term))
	b = appendText(b, a.Leader)
	b = appendText(b, a.State)
	b = appendFlag(b, a.Tight)
	b = binary.AppendUvarint(b, uint64(len(a.Statuses)))
	for _, s := range a.Statuses {
		b = appendText(b, s)
	}
	b = binary.AppendUvarint(b, uint64(len(a.Taken)))
	for i := range a.Taken {
		t := &a.Taken[i]
		b = binary.AppendUvarint(b, t.Seq)
		b = appendText(b, t.Line)
		b = appendTime(b, t.Stored)
		b = appendTime(b, t.Expires)
		b = binary.AppendUvarint(b, uint64(t.Level))
		b = appendText(b, t.Key)
		b = binary.AppendUvarint(b, uint64(t.Attempt))
		b = appendContent(b, t.Content.(*nats.Msg), maxBytes)
	}
	return b
}

// appendContent appends a job's payload and headers to b. It omits them if the payload exceeds maxInlinePayload or
// would grow b beyond maxBytes. The receiver then reads the job from the stream.
func appendContent(b []byte, m *nats.Msg, maxBytes int) []byte {
	if len(m.Data) > maxInlinePayload || len(b)+len(m.Data) > maxBytes {
		return appendFlag(b, false)
	}
	b = appendFlag(b, true)
	b = appendText(b, m.Data)
	for name, values := range m.Header {
		if len(values) > 0 && (headers.Matters(name) || headers.MarksDeadRetry(name, values[0])) { // only a header's first value counts
			b = appendText(appendText(appendFlag(b, true), name), values[0])
		}
	}
	return appendFlag(b, false)
}

// fieldReader decodes the binary fields of a packet in the order in which they were written. A read past the end
// returns a zero value and sets truncated.
type fieldReader struct {
	rest      []byte
	truncated bool // a read went past the end, or hit an invalid number
}

func (f *fieldReader) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 {
		f.rest, f.truncated = nil, true
		return 0
	}
	f.rest = f.rest[size:]
	return n
}

func (f *fieldReader) bytes() []byte {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.rest, f.truncated = nil, true
		return nil
	}
	b := f.rest[:n:n]
	f.rest = f.rest[n:]
	return b
}

func (f *fieldReader) text() string { return string(f.bytes()) }

func (f *fieldReader) flag() bool { return f.number() == 1 }

func (f *fieldReader) time() time.Time { return time.Unix(int64(f.number()), int64(f.number())).UTC() }

// each decodes a list: it reads the number of items, and then calls the callback once for each item. It stops early if
// the packet is truncated.
func (f *fieldReader) each(read func()) {
	for n := f.number(); n > 0 && !f.truncated; n-- {
		read()
	}
}

// part is one decoded request or answer of a packet, with the id of the request. The body is nil for a wake-up, which
// is the leader's signal that jobs have become available.
type part[T any] struct {
	id   uint64
	body *T
}

var errPacket = errors.New("a message from another agent is truncated, or comes from another version of Fairlead")

// readPacket decodes all requests or answers in a packet. It decodes the JSON section of each itself, and calls the
// callback to decode the binary section.
func readPacket[T any](data []byte, rows func(*fieldReader, *T)) (parts []part[T], err error) {
	f := &fieldReader{rest: data}
	for len(f.rest) > 0 {
		p := part[T]{id: f.number()}
		if text := f.bytes(); len(text) > 0 {
			p.body = new(T)
			if err := json.Unmarshal(text, p.body); err != nil {
				return nil, err
			}
			rows(f, p.body)
			if err := readExtras(text, p.body); err != nil {
				return nil, err
			}
		}
		parts = append(parts, p)
	}
	if f.truncated {
		return nil, errPacket
	}
	return parts, nil
}

func readRequest(f *fieldReader, r *leader.Request) {
	r.Term, r.Boot = int64(f.number()), f.text()
	if f.flag() {
		r.Take = &leader.Take{No: f.number(), Max: int(f.number()), Fence: f.number(), After: f.number(), Sure: f.flag()}
	}
	f.each(func() {
		r.Settle = append(r.Settle, queue.Settlement{
			Seq: f.number(), Boot: f.text(), Take: f.number(), Result: queue.Result(f.text()),
			Delay: time.Duration(f.number()), Reason: f.text(), Fence: f.number(), Again: f.flag(), By: f.text(),
		})
	})
}

func readAnswer(f *fieldReader, a *leader.Answer) {
	a.Term, a.Leader, a.State, a.Tight = int64(f.number()), f.text(), leader.State(f.text()), f.flag()
	f.each(func() { a.Statuses = append(a.Statuses, queue.Status(f.text())) })
	f.each(func() {
		m := &queue.Message{Seq: f.number(), Line: f.text(), Stored: f.time(), Expires: f.time()}
		t := queue.Taken{Message: m, Level: int(f.number()), Key: f.text(), Attempt: int(f.number())}
		if f.flag() {
			m.Content = readContent(f)
		}
		a.Taken = append(a.Taken, t)
	})
}

func readContent(f *fieldReader) *nats.Msg {
	m := &nats.Msg{Data: f.bytes()}
	for f.flag() {
		if m.Header == nil {
			m.Header = nats.Header{}
		}
		m.Header[f.text()] = []string{f.text()}
	}
	return m
}
