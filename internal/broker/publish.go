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
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// generatedIDPrefix starts the JetStream message ids that an agent generates. They cannot collide with a publisher's
// id, because no encoded tenant key starts with it.
const generatedIDPrefix = "~"

// Publication is a job to be published. The caller must have validated its fields, and decoded its tenant key.
type Publication struct {
	Level  int              // the priority level; 0 is the highest, and -1 means the queue's default
	Key    string           // the decoded tenant key; "" means no tenant
	Weight fairshare.Weight // 0 if the publisher gave none
	Plan   string           // the tenant's plan from now on; "" keeps the current plan
	ID     string           // detects duplicates within the tenant; "" means no id
	// Dedup says when a repeated ID is a duplicate. "" is like api.DedupWindow, except that a delayed job and an
	// undelayed job are duplicates of each other only if they have the same At.
	Dedup     api.Dedup
	Once      string // the token of this publish, or ""; see [api.OnceHeader]. It excludes Replace
	Kind      string // what the job does; may be ""
	Lock      string // the decoded name of the job's lock; "" means none
	LockLimit int    // the job first starts only while its lock has fewer holders; 0 means 1
	Replace   bool   // replace the waiting job with the same ID, instead of being a duplicate
	// Within limits how long repeated replacing can postpone a job, counted from its first version. 0 means no limit.
	Within      time.Duration
	ContentType string
	// Headers has the application headers, traceparent and tracestate, with lower-case names. It may be nil.
	Headers  map[string]string
	Data     []byte        // the payload; it must not change until the publish has ended
	Compress bool          // compress the payload, regardless of the queue's setting
	At       time.Time     // the earliest delivery time; zero or a past time means now
	TTL      time.Duration // the job expires this long after the publish; 0 means the queue's TTL
	Cost     *int64        // nil if the publisher declared none
	Timeout  time.Duration // the time limit of one attempt; 0 means the queue's limit
	// More is true if another publish to the queue follows at once. This one may then wait briefly, so that both share
	// a disk sync.
	More bool
	// FromHandler is true if the publish continues the work of a job that is running at this agent. It is not stored.
	FromHandler bool
	// FanOut is all that such a job has published in this run, or zero if the publish comes from no job. Even without
	// FromHandler, a store may admit that much beyond the tenant's share. It is not stored.
	FanOut api.Amount

	// single is true if the job is not part of a batch. It then need not be ordered with other publishes, and the leader
	// reads it individually.
	single bool
}

// dedupsAcrossDelay reports whether a delayed job and an undelayed job count as duplicates of each other if both have
// this publication's id. By default they do not, because a delayed reminder often has the same id as the job that it
// refers to. The publisher opts in by setting Dedup or Replace.
func (p *Publication) dedupsAcrossDelay() bool { return p.Dedup != "" || p.Replace }

// NeedsOneWrite reports whether the publication normally needs nothing but one write to the queue's stream. Only such
// publications can be batched at full speed to share disk syncs.
//
// The result is false for a delayed job, which goes to another stream. It is also false for a job with Replace or
// [api.DedupUnfinished], because its publish must ask the leader first.
func (p *Publication) NeedsOneWrite() bool {
	return p.At.IsZero() && !p.Replace && !p.dedupsUnfinished()
}

func (p *Publication) dedupsUnfinished() bool { return p.ID != "" && p.Dedup == api.DedupUnfinished }

// Receipt is the result of a successful publish. It identifies the stored job, or the earlier job if the publish was a
// duplicate.
type Receipt struct {
	Seq uint64 // the sequence in the queue's stream; 0 for a delayed job
	// Delayed is the handle of a delayed job. It is "" for other jobs, and for a duplicate of a job that is no longer
	// delayed.
	Delayed string
	// Level is the job's priority level. For a duplicate, Publish returns the level of the earlier job if that is still
	// stored. Otherwise, and with PublishAsync, it is the requested level.
	Level     int
	Duplicate bool // an earlier job has the same id; Seq or Delayed refers to that job
	Held      bool // the duplicate is an unfinished job that holds the id, and no repeat of a token
	Grouped   bool // the write shared a disk sync with other messages
}

// Publish stores one job, and blocks until JetStream has confirmed it. A job whose time p.At is in the future goes into
// the queue's delay stream. A write that gets no response is retried under the same message id, so the job is stored
// only once. Publish also waits briefly for a stream that was just created.
//
// Errors wrap [names.ErrInvalidKey], [wire.ErrTooLarge], [wire.ErrQueueFull], [wire.ErrStoreFull],
// [wire.ErrUnavailable] or [wire.ErrOutcomeUnknown]. Only after the last of these may the job have been stored. A job
// with a lock or with [api.DedupUnfinished] can also get an [api.Error], if the queue's leader cannot accept it now.
func (c *Client) Publish(ctx context.Context, q config.Queue, p Publication) (Receipt, error) {
	p.single = true
	r, err := wire.Await(ctx, func(done func(Receipt, error)) { c.PublishAsync(&q, p, done) })
	if err == nil && r.Duplicate && r.Seq > 0 {
		if first, _ := c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: r.Seq}); first != nil {
			r.Level = c.levelOf(&q, first.Subject)
		}
	}
	return r, err
}

// PublishAsync is like [Client.Publish], but does not block, and does not look up the priority level of a duplicate. A
// tenant's jobs are sent in the order of the calls. They are also stored in that order, unless a write has to be
// retried.
//
// done is called once, from any goroutine, and must not block. p.Data must not change before then.
// All publishes in flight share the queue's definition, so the caller must never modify it.
func (c *Client) PublishAsync(q *config.Queue, p Publication, done func(Receipt, error)) {
	c.publishAt(time.Now(), q, p, done)
}

// SharesSyncs reports whether publishes to the queue are being sent in batches that share one disk sync. The agent does
// that when the server syncs its disk after each write. A caller then gets the best throughput by keeping many
// publishes in flight. SharesSyncs does not block.
func (c *Client) SharesSyncs(queue string) bool { return c.publisherOf(queue).writer.Grouping() }

// levelOf returns the priority level of a message with the given full subject in the queue q.
func (c *Client) levelOf(q *config.Queue, subject string) int {
	return queue.AddressOf(q, strings.TrimPrefix(subject, c.names.SubjectPrefix(q.Name))).Level
}

// recordRefusal counts a refused publish in the metrics if the error says that the queue or JetStream's store is full.
// A full store affects all queues, so in that case recordRefusal also logs a warning, and asks the leader to free
// space.
func (c *Client) recordRefusal(queue string, err error) {
	if full := new(wire.FullError); errors.As(err, &full) {
		c.counters.Refused.Add(queue, full.Reason)
	} else if errors.Is(err, wire.ErrStoreFull) {
		c.counters.Refused.Add(queue, counters.StoreFull)
		c.requestFreeSpace(queue)
		c.throttled.Warn("JetStream has no room left: publishes are refused until jobs finish or its limit is raised", "queue", queue, "error", err)
	}
}

// generateID returns a unique JetStream message id, as a header value. The id starts with "~". It cannot collide with
// an id from a publisher, because those start with an encoded tenant key, and no encoded key starts with "~".
func (c *Client) generateID() []string {
	var digits [13]byte // fits any serial number, and stays on the stack
	return []string{generatedIDPrefix + c.boot + string(strconv.AppendUint(digits[:0], c.serial.Add(1), 36))}
}

// setIDHeaders writes two headers into h: the id that the publisher gave the job, and the message id by which JetStream
// detects duplicates. keyToken is the tenant's encoded key.
//
// A job that must not be deduplicated against other jobs still gets a message id, which is generated. That id keeps the
// job from being stored twice if its write times out and is retried.
func (c *Client) setIDHeaders(h nats.Header, p *Publication, keyToken string) {
	if p.ID != "" {
		h[headers.ID] = []string{p.ID}
		if p.Dedup != "" && p.Dedup != api.DedupWindow {
			h[headers.Dedup] = []string{string(p.Dedup)}
		}
	}
	if p.Once != "" {
		h[headers.MsgID] = []string{onceID(keyToken, p.Once)}
		return
	}
	// A replacing job keeps its id, because it finds its predecessor through JetStream's duplicate response.
	if p.ID == "" || headers.DedupOf(h) != api.DedupWindow && !p.Replace {
		h[headers.MsgID] = c.generateID()
		return
	}
	// Include the tenant, so that equal ids of different tenants are not duplicates.
	h[headers.MsgID] = []string{keyToken + ":" + p.ID}
}

// buildMessage converts the publication p into the NATS message for the queue q, and compresses the payload if needed.
// key is the encoded tenant key, and the job's TTL starts at now. It returns an error if the message is too large for
// the server.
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
		if q.Steps != nil {
			headers.KeepAfterExpiry(h)
		}
	}
	if p.Kind != "" {
		h[headers.Kind] = []string{p.Kind}
	}
	headers.SetLock(h, p.Lock, p.LockLimit)
	c.setIDHeaders(h, p, key)
	data := p.Data
	if p.Compress || q.Compress != nil && int64(len(data)) >= q.Compress.MinBytes {
		data = headers.Compress(data, h)
	}
	m := &nats.Msg{Subject: c.names.SubjectPrefix(q.Name) + class + "." + key, Header: h, Data: data}
	return m, c.wire.CheckSize(m, len(m.Subject)) // leave space for the longer id of a retried dead letter
}
