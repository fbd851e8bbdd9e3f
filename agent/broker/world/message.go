package world

import (
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/queue"
)

// toQueueMessage converts a stored message into one of the queue, with the stored one as its content.
func (w *World) toQueueMessage(s *wire.Stored) *queue.Message {
	q := w.Parse(s)
	q.Content = &nats.Msg{Subject: s.Subject, Header: s.Header, Data: s.Data}
	return q
}

// parseNotice converts the notice of a new message. It has its content only if this agent has just published it.
func (w *World) parseNotice(subject string, h nats.Header) *queue.Message {
	at := markOf(h)
	s := &wire.Stored{Subject: subject, Seq: at.Seq, Time: at.At, Header: h}
	size := payloadSize(s)
	if data, ok := w.Recent.take(h, subject, size); ok {
		s.Data = data
		return w.toQueueMessage(s)
	}
	m := w.Parse(s)
	m.Size += size
	return m
}

// Parse returns a stored message as the queue sees it, without its content. It is safe for several goroutines.
func (w *World) Parse(s *wire.Stored) *queue.Message {
	header, own := measureHeaders(s.Header)
	q := &queue.Message{
		Seq: s.Seq, Stored: s.Time, Line: strings.TrimPrefix(s.Subject, w.Names.SubjectPrefix(w.name)), Size: len(s.Data) + max(512, header),
	}
	w.Wire.SawSize(header + payloadSize(s))
	q.Retried = deadletters.IsRetry(s.Header)
	q.Source = sources.Origin(headers.OriginOf(s.Header))
	def := w.def()
	if own {
		fields := headers.ReadOwn(s.Header)
		applyFields(q, &fields)
		w.applyPlainHeaders(&def, q, s.Header)
	}
	w.warnIfKeyFromIgnored(&def, q, s.Header)
	if ttl := def.TTL; ttl > 0 && q.Expires.IsZero() {
		q.Expires, q.ByQueue = s.Time.Add(ttl), true // of a raw publisher, or from before the queue had a TTL
	}
	return q
}

// applyFields copies what a message's headers say into the queue's view of it. The agent that delivers it warns of unusable values.
func applyFields(q *queue.Message, f *headers.Fields) {
	q.ID, q.Kind, q.StandIn, q.Delayed = f.ID, f.Kind, f.StandIn, f.Delayed
	q.Lock, q.LockLimit = f.Lock, f.LockLimit
	q.Weight, q.Cost, q.Timeout, q.Plan = f.Weight, f.Cost, f.Timeout, f.Plan
	q.Published, q.Expires, q.Replaces = f.PublishedAt, f.ExpiresAt, delays.ParseReplacement(f.Replacement)
	if q.StandIn != "" { // it is no job of its id
		q.ID = ""
	}
}

// measureHeaders returns about how many bytes headers take, and whether any of them is a Fairlead-* one.
func measureHeaders(h nats.Header) (size int, own bool) {
	for name, values := range h {
		own = own || headers.IsOwn(name)
		for _, value := range values {
			size += len(name) + len(": \r\n") + len(value)
		}
	}
	return size, own
}

// payloadSize is the size of a message's payload, which a notice only names.
func payloadSize(s *wire.Stored) int {
	if len(s.Data) > 0 {
		return len(s.Data)
	}
	n, _ := strconv.Atoi(lastValue(s.Header["Nats-Msg-Size"]))
	return n
}
