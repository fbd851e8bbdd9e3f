package world

import (
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/sources"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// toQueueMessage converts a stored message into a queue.Message that includes the headers and payload as its Content.
func (w *World) toQueueMessage(s *wire.Stored) *queue.Message {
	q := w.Parse(s)
	q.Content = &nats.Msg{Subject: s.Subject, Header: s.Header, Data: s.Data}
	return q
}

// parseNotice builds a queue.Message from the notification that JetStream sends when it stores a new job. The
// notification has the job's headers, but not its payload. So the result has Content only if this agent has just
// published the job and still has its payload cached.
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

// Parse extracts from a stored message the metadata that the queue needs to schedule the job. It leaves the result's
// Content nil. It is safe for concurrent use.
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
		q.RerunOf = headers.RerunMark(s.Header)
		w.applyPlainHeaders(&def, q, s.Header)
	}
	w.warnIfKeyFromIgnored(&def, q, s.Header)
	if ttl := def.TTL; ttl > 0 && q.Expires.IsZero() {
		q.Expires, q.ByQueue = s.Time.Add(ttl), true // from a plain NATS publisher, or stored before the queue had a TTL
	}
	return q
}

// applyFields copies a job's parsed headers into its queue.Message. It does not warn about invalid values, because the
// agent that delivers the job does so.
func applyFields(q *queue.Message, f *headers.Fields) {
	q.ID, q.Kind, q.StandIn, q.Delayed = f.ID, f.Kind, f.StandIn, f.Delayed
	q.Lock, q.LockLimit, q.Revived = f.Lock, f.LockLimit, f.Revived
	q.Weight, q.Cost, q.Timeout, q.Plan = f.Weight, f.Cost, f.Timeout, f.Plan
	q.Published, q.Expires, q.Replaces = f.PublishedAt, f.ExpiresAt, delays.ParseReplacement(f.Replacement)
	if q.StandIn != "" { // a stand-in only reserves the id for a delayed job
		q.ID = ""
	}
}

// measureHeaders returns the approximate encoded size of the headers, and whether any of them is a Fairlead-* header.
func measureHeaders(h nats.Header) (size int, own bool) {
	for name, values := range h {
		own = own || headers.IsOwn(name)
		for _, value := range values {
			size += len(name) + len(": \r\n") + len(value)
		}
	}
	return size, own
}

// payloadSize returns the size of a message's payload. If the server sent only the message's headers, it takes the size
// from the Nats-Msg-Size header.
func payloadSize(s *wire.Stored) int {
	if len(s.Data) > 0 {
		return len(s.Data)
	}
	n, _ := strconv.Atoi(lastValue(s.Header["Nats-Msg-Size"]))
	return n
}
