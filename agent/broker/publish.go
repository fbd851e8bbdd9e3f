package broker

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/counters"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/attributes"
)

// generatedIDPrefix begins the ids that an agent makes up. No encoded key begins so.
const generatedIDPrefix = "~"

// Publication is one message to be stored, as the socket's publish calls hand it over: checked, and with its key decoded.
type Publication struct {
	api.Attributes

	Level       int              // 0 is the highest; -1: none given, the queue's default applies
	Key         string           // tenant key, decoded; "" is unkeyed
	Weight      fairshare.Weight // 0: none given
	Plan        string           // the tenant's from now on; "": none given
	ID          string           // for duplicate suppression, per key; "" is none
	Dedup       api.Dedup        // of the ID; "": api.DedupWindow, but a delayed job and one without a delay are never duplicates
	Kind        string           // what the job does; "" is none
	Lock        string           // that the job needs, decoded; "" is none
	LockLimit   int              // the job first starts only while its lock has fewer holders; 0 means 1
	Replace     bool             // with an ID: what waits under it is replaced, instead of this one being dropped
	Within      time.Duration    // of Replace: the first one waits no longer than this for the sake of later ones; 0: as long as they come
	ContentType string
	Headers     map[string]string // application headers, traceparent and tracestate, names in lower case; may be nil
	Data        []byte            // as published; belongs to the callee until Publish returns
	Compress    bool              // this one, whatever the queue says
	At          time.Time         // not to be delivered before; the zero time, and one that has passed, is now
	TTL         time.Duration     // not to be delivered later than this after the publish; 0: the queue's
	Cost        *int64            // nil: none declared
	Timeout     time.Duration     // of one attempt; 0: the queue's
	More        bool              // another publish to the queue follows at once, so this one may wait briefly to share a sync with it

	single bool // it is no line of a batch, so it has no place in an order, and the leader reads it by itself
}

// dedupsAcrossDelay reports whether the publication's id means the same with and without a delay. It does only if the publisher has asked
// for that, because a reminder often has the id of the job that it is about.
func (p *Publication) dedupsAcrossDelay() bool { return p.Dedup != "" || p.Replace }

// NeedsOneWrite reports whether the publication normally takes one write to the queue's stream and nothing else. Only such publications
// can share syncs at full speed: a delayed one goes to another stream, and the others ask the leader first.
func (p *Publication) NeedsOneWrite() bool {
	return p.At.IsZero() && !p.Replace && !p.dedupsUnfinished()
}

func (p *Publication) dedupsUnfinished() bool { return p.ID != "" && p.Dedup == api.DedupUnfinished }

// Receipt describes a publication that JetStream has stored.
type Receipt struct {
	Seq     uint64 // in the queue's stream; 0 for a delayed one
	Delayed string // the handle of a delayed one; "" for others, and for a duplicate of one that is not delayed any more
	// Level is the level it is served at. Of a duplicate it is the first one's as long as that is there, and else, and from
	// PublishAsync, the one that was asked for.
	Level     int
	Duplicate bool // stored before under the same id; Seq or Delayed is the earlier one's
	Grouped   bool // it shared the server's wait for the disk with other messages
}

// Publish stores one message and returns when JetStream has confirmed it: in the queue, or, with a time to come, among its
// delayed ones. A write that is not answered is repeated under the same id, so that it is stored
// once, and a stream that was just made is waited for. Errors wrap [names.ErrInvalidKey], [wire.ErrTooLarge], [wire.ErrQueueFull],
// [wire.ErrStoreFull], [wire.ErrUnavailable] or [wire.ErrOutcomeUnknown]; after all but the last nothing was stored.
func (c *Client) Publish(ctx context.Context, q config.Queue, p Publication) (Receipt, error) {
	p.single = true
	r, err := wire.Await(ctx, func(done func(Receipt, error)) { c.PublishAsync(q, p, done) })
	if err == nil && r.Duplicate && r.Seq > 0 {
		if first, _ := c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: r.Seq}); first != nil {
			r.Level = c.levelOf(&q, first.Subject)
		}
	}
	return r, err
}

// PublishAsync is Publish without waiting, and without looking up the level of a duplicate. A tenant's messages are sent in the order of
// the calls, and stored in it unless one has to be repeated. done is called once, from any goroutine, and must not block. p's data must not
// change before that.
func (c *Client) PublishAsync(q config.Queue, p Publication, done func(Receipt, error)) {
	c.PublishUnder(&q, p, done)
}

// PublishUnder is PublishAsync for a definition that is never changed again, so that the messages under way can share it.
func (c *Client) PublishUnder(q *config.Queue, p Publication, done func(Receipt, error)) {
	c.publishAt(time.Now(), q, p, done)
}

// SharesSyncs reports whether the server waits for its disk after each write, and publishes to the queue are being grouped to share
// those waits. A caller is then fastest with many publishes under way. SharesSyncs does not block.
func (c *Client) SharesSyncs(queue string) bool { return c.publisherOf(queue).writer.Grouping() }

// levelOf returns the level at which a message on a subject is served.
func (c *Client) levelOf(q *config.Queue, subject string) int {
	return queue.AddressOf(q, strings.TrimPrefix(subject, c.names.SubjectPrefix(q.Name))).Level
}

// recordRefusal counts a publish that a limit has refused. A store that is full concerns all queues, and the log says so.
func (c *Client) recordRefusal(queue string, err error) {
	if full := new(wire.FullError); errors.As(err, &full) {
		c.counters.Refused.Add(queue, full.Reason)
	} else if errors.Is(err, wire.ErrStoreFull) {
		c.counters.Refused.Add(queue, counters.StoreFull)
		c.requestFreeSpace(queue)
		c.throttled.Warn("JetStream has no room left: publishes are refused until jobs finish or its limit is raised", "queue", queue, "error", err)
	}
}

// generateID is an id for JetStream that no other message has. "~" starts no encoded key, so that it cannot meet a publisher's id.
func (c *Client) generateID() []string {
	var digits [13]byte // enough for any serial, and on the stack
	return []string{generatedIDPrefix + c.boot + string(strconv.AppendUint(digits[:0], c.serial.Add(1), 36))}
}

// setIDHeaders writes a publication's id, and the one that JetStream tells duplicates by. A message that nothing may suppress gets an id of
// its own there, so that the repeat of a write that timed out is still stored once.
func (c *Client) setIDHeaders(h nats.Header, p *Publication, keyToken string) {
	if p.ID == "" {
		h[headers.MsgID] = c.generateID()
		return
	}
	h[headers.ID] = []string{p.ID}
	if p.Dedup != "" && p.Dedup != api.DedupWindow {
		h[headers.Dedup] = []string{string(p.Dedup)}
	}
	if headers.DedupOf(h) != api.DedupWindow && !p.Replace { // a replacement finds its predecessor as a duplicate
		h[headers.MsgID] = c.generateID()
		return
	}
	// One tenant's id must not swallow another's.
	h[headers.MsgID] = []string{keyToken + ":" + p.ID}
}

// buildMessage returns a publication as the stream stores it. key is its tenant's token.
func (c *Client) buildMessage(q *config.Queue, p *Publication, key string, now time.Time) (*nats.Msg, error) {
	class := names.NoPriority
	if p.Level >= 0 {
		class = names.Class(p.Level)
	}
	h := make(nats.Header, 4+len(p.Headers))
	for name, value := range p.Headers {
		h[name] = []string{value}
	}
	if p.ContentType != "" {
		h[headers.ContentType] = []string{p.ContentType}
	}
	if p.Weight > 0 {
		h[headers.Weight] = []string{p.Weight.String()}
	}
	if p.Cost != nil {
		h[headers.Cost] = []string{strconv.FormatInt(*p.Cost, 10)}
	}
	if p.Timeout > 0 {
		h[headers.Timeout] = []string{p.Timeout.String()}
	}
	if p.Plan != "" {
		h[headers.Plan] = []string{p.Plan}
	}
	if ttl := cmp.Or(p.TTL, q.TTL); ttl > 0 {
		headers.SetExpiry(h, now.Add(ttl), now, q.DedupWindow)
	}
	if p.Kind != "" {
		h[headers.Kind] = []string{p.Kind}
	}
	headers.SetLock(h, p.Lock, p.LockLimit)
	attributes.Write(h, p.Attributes)
	c.setIDHeaders(h, p, key)
	data := p.Data
	if p.Compress || q.Compress != nil && int64(len(data)) >= q.Compress.MinBytes {
		data = headers.Compress(data, h)
	}
	m := &nats.Msg{Subject: c.names.SubjectPrefix(q.Name) + class + "." + key, Header: h, Data: data}
	return m, c.wire.CheckSize(m, len(m.Subject)) // the spare bytes hold the longer id of a retried dead letter
}
