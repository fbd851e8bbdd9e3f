package headers

import (
	"cmp"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
)

// IsSourced reports whether a source has brought a message. What its headers say of other jobs is then about another stream.
func IsSourced(h nats.Header) bool { return len(h[originHeader]) > 0 }

// originHeader is the header that JetStream adds to a message that it copied from another stream: stream, sequence, filter, transform,
// subject, and from 2.15 on the stream's identity. From that version on nobody else can: the server refuses such messages.
const originHeader = "Nats-Stream-Source"

// originPrefix begins the names under which an application gets that. They are Fairlead's own, which no publisher can give.
const originPrefix = "fairlead-source-"

// readOrigin hands on where a message came from that a source brought, if it is said in a form that is known.
func readOrigin(value string, set func(name, value string)) {
	if f := strings.Split(value, " "); len(f) >= 5 {
		stream, _, _ := strings.Cut(f[0], ":") // behind it: which account or domain
		set(originPrefix+"stream", stream)
		set(originPrefix+"seq", f[1])
		set(originPrefix+"subject", f[4])
	}
}

// Origin says which message of which source a message is a copy of.
type Origin struct {
	Stream, Subject string // as in the source's definition
	Seq             uint64
	Identity        string // of the stream; "" if the server gives none
	Event           bool   // the queue's subscription has brought it
	EventID         uint64 // see [EventID]; 0 unless Event is true
}

// maxOriginBytes bounds the bytes of an [Origin]'s texts. A real source stays far below it.
const maxOriginBytes = 2048

// OriginOf returns the origin of a stored message. It is the zero value unless a source has brought the message.
func OriginOf(h nats.Header) Origin {
	if !IsSourced(h) {
		return Origin{}
	}
	f := strings.Split(h[originHeader][0], " ")
	if len(f) < 5 {
		return Origin{}
	}
	// A subject that ends with > is read with several filters, of which the first has a * in its place.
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

// EventID returns a hash of the id under which JetStream has stored an event; 0 if it has none. The event's copies have the same one.
func EventID(h nats.Header) uint64 {
	id := h.Get(MsgID)
	if id == "" {
		return 0
	}
	sum := fnv.New64a()
	sum.Write([]byte(id))
	return sum.Sum64()
}

// CopyOfEvent returns the headers for a copy of an event that an agent makes in the place of JetStream. An application sees no
// difference. The copy keeps the event's id, so that the queue drops a second one.
func CopyOfEvent(stream string, seq uint64, subject string, h nats.Header) nats.Header {
	c := Copy(h)
	c[originPrefix+"stream"], c[originPrefix+"seq"], c[originPrefix+"subject"] = []string{stream}, []string{strconv.FormatUint(seq, 10)}, []string{subject}
	c[MsgID] = []string{cmp.Or(h.Get(MsgID), "=copy:"+strconv.FormatUint(seq, 36))}
	return c
}
