package headers

import (
	"cmp"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
)

// IsSourced reports whether JetStream copied a message into the queue from a source stream. In such a message, a header
// that refers to other jobs means jobs in the source stream, not in the queue.
func IsSourced(h nats.Header) bool { return len(h[originHeader]) > 0 }

// originHeader is the header that JetStream adds to a message that it copies from another stream. It holds the stream,
// sequence, filter, transform and subject, and since nats-server 2.15 the stream's identity. Since that version, the
// server refuses messages on which a publisher has set it.
const originHeader = "Nats-Stream-Source"

// originPrefix starts the names of the headers in which an application receives a job's origin. The names are reserved
// for Fairlead, so no publisher can set them.
const originPrefix = "fairlead-source-"

// readOrigin converts the value of a Nats-Stream-Source header into fairlead-source-* headers for the stream, sequence
// and subject. It passes each of these headers to the callback. It ignores a value in an unknown format.
func readOrigin(value string, set func(name, value string)) {
	if f := strings.Split(value, " "); len(f) >= 5 {
		stream, _, _ := strings.Cut(f[0], ":") // the part after the colon identifies the account or domain
		set(originPrefix+"stream", stream)
		set(originPrefix+"seq", f[1])
		set(originPrefix+"subject", f[4])
	}
}

// Origin identifies the message in a source stream that a job was copied from.
type Origin struct {
	Stream, Subject string // as in the source's definition
	Seq             uint64
	Identity        string // the stream's identity; "" if the server reports none
	Event           bool   // the job was copied by the queue's event subscription
	EventID         uint64 // see [EventID]; 0 unless Event is true
}

// maxOriginBytes limits the total length of an [Origin]'s strings. A real source stays far below it.
const maxOriginBytes = 2048

// OriginOf returns the source stream and message that a stored job was copied from. It returns the zero Origin if the
// job did not come from a source, or if the header is malformed.
func OriginOf(h nats.Header) Origin {
	if !IsSourced(h) {
		return Origin{}
	}
	f := strings.Split(h[originHeader][0], " ")
	if len(f) < 5 {
		return Origin{}
	}
	// A source subject that ends with > is read with several filters. The first filter has * in place of the >.
	subject, _, several := strings.Cut(f[2], "\f")
	event := names.IsSubscriptionLabel(subject)
	if several && !event {
		subject = strings.TrimSuffix(subject, "*") + ">"
	}
	o := Origin{Stream: f[0], Subject: subject, Event: event}
	o.Seq, _ = strconv.ParseUint(f[1], 10, 64)
	if event {
		o.EventID = EventID(h)
	}
	if len(f) > 5 {
		o.Identity = strings.Clone(f[5]) // the journal keeps it
	}
	if o.Seq == 0 || len(o.Stream)+len(o.Subject)+len(o.Identity) > maxOriginBytes {
		return Origin{}
	}
	return o
}

// EventID returns a hash of an event's Nats-Msg-Id, or 0 if the event has none. All copies of an event have the same
// hash.
func EventID(h nats.Header) uint64 {
	id := h.Get(MsgID)
	if id == "" {
		return 0
	}
	sum := fnv.New64a()
	sum.Write([]byte(id))
	return sum.Sum64()
}

// CopyOfEvent returns the headers with which an agent copies an event into a queue. JetStream normally makes such
// copies, and to an application both kinds look the same. The copy keeps the event's message id, so that the queue
// drops a second copy.
func CopyOfEvent(stream string, seq uint64, subject string, h nats.Header) nats.Header {
	c := Copy(h)
	c[originPrefix+"stream"], c[originPrefix+"seq"], c[originPrefix+"subject"] = []string{stream}, []string{strconv.FormatUint(seq, 10)}, []string{subject}
	c[MsgID] = []string{cmp.Or(h.Get(MsgID), "=copy:"+strconv.FormatUint(seq, 36))}
	return c
}
