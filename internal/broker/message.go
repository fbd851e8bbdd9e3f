package broker

import (
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// Message is a job that the queue's leader has assigned to this agent. No other agent gets the job until it is finished
// or returned. The exported fields must not change once the job has been delivered.
type Message struct {
	Queue string
	Seq   uint64 // its sequence in the queue's stream; never reused, even by a recreated stream
	Level int    // its priority level; 0 is the highest
	Key   string // the decoded tenant key; "" if it has no tenant
	headers.Fields
	Data       []byte // the payload as stored, possibly compressed; see Payload
	EnqueuedAt time.Time
	Delay      time.Duration // how long after EnqueuedAt it became due; only plain NATS publishers set it
	Asked      time.Time     // when the agent requested it from the leader
	Assigned   time.Time     // when a capsule gave it to a pull
	Expires    time.Time     // it is not delivered from this time on; zero means never
	Attempt    int           // 1 for the first attempt

	MaxAttempts      int // 0 means no limit
	Snoozes          int
	TimeLimit        time.Duration // the timeout of this attempt; 0 means none
	GiveWayAfter     time.Duration // how long this attempt runs before it may have to give way; 0 means never
	UnknownKindGrace time.Duration // the queue's unknown_kind_grace
	Job              *inflight.Job // the slot that it occupies; nil if only its token is known
	// Boot and Take identify the delivery. Boot is the agent's incarnation id, and Take is the number of that agent's
	// request for jobs.
	Boot string
	Take uint64
	// Tenure is the lease epoch in which the job was taken. It is nil unless the queue has a single active consumer.
	Tenure *Tenure
	// FenceOffset is added to the epoch's fence. It rises whenever the previous job's worker must be fenced off.
	FenceOffset uint64
}

// NewMessage converts a job that the leader of the named queue has assigned into a Message. The caller must set the
// fields that describe the delivery: Boot, Take, Asked, Tenure, MaxAttempts, TimeLimit and Job.
func NewMessage(name string, t *queue.Taken) *Message {
	stored := t.Content.(*nats.Msg)
	return &Message{
		Queue: name, Seq: t.Seq, Level: t.Level, Key: t.Key, Fields: headers.Read(stored.Header), Data: stored.Data, EnqueuedAt: t.Stored,
		Expires: t.Expires, Attempt: t.Attempt, Snoozes: t.Snoozes, Delay: headers.DelayOf(stored.Header, t.Stored),
	}
}

// Taken converts a job that the leader has assigned to this agent into a Message, like [NewMessage]. It also fills in
// the fields that identify the delivery: Boot, Take (the number of the agent's request for jobs), Asked and Tenure. If
// the job has an invalid weight header, Taken counts that in the metrics.
func (c *Client) Taken(name string, t *queue.Taken, take uint64, asked time.Time, tenure *Tenure) *Message {
	m := NewMessage(name, t)
	m.Boot, m.Take, m.Asked, m.Tenure = c.boot, take, asked, tenure
	if m.Unusable {
		c.counters.PoisonWeights.Add(1)
	}
	return m
}

// Payload returns the payload as it was published, and decompresses it if necessary. limit bounds the decompressed
// size; see [headers.Expand].
func (m *Message) Payload(limit int64) ([]byte, error) {
	return headers.Expand(m.Data, m.Compressed, m.Size, limit)
}

// Peeked converts the message into an entry of a peek response. limit bounds the size of the decompressed payload.
func (m *Message) Peeked(limit int64) api.Peeked {
	return api.Peeked{
		Queue: m.Queue, Priority: m.Level, Key: m.Key, Seq: m.Seq, ID: m.ID, Kind: m.Kind, EnqueuedAt: m.EnqueuedAt.UTC(), Content: headers.Show(m.Data, m.Fields, limit),
		Lock: m.Lock, LockLimit: m.LockLimit,
	}
}

// IsFirstRun reports whether the job has neither failed nor snoozed before. Only then is the time since its publish
// the time that it has waited for a slot.
func (m *Message) IsFirstRun() bool { return m.Attempt <= 1 && m.Snoozes == 0 }

// Expired reports whether the job's TTL has ended at the time now, so that it must not be delivered.
func (m *Message) Expired(now time.Time) bool { return !m.Expires.IsZero() && !now.Before(m.Expires) }

// AppendReference appends the second part of the job's delivery token to b. That part lets any agent of the queue
// accept an ack, nack, reject or snooze for the job. It has the form ".take.seq.queue", made from the fields Take, Seq
// and Queue. AppendReference appends nothing if the Boot field is empty.
func (m *Message) AppendReference(b []byte) []byte {
	if m.Boot == "" {
		return b
	}
	b = strconv.AppendUint(append(b, '.'), m.Take, 36)
	b = strconv.AppendUint(append(b, '.'), m.Seq, 36)
	return append(append(b, '.'), m.Queue...)
}

// Referred rebuilds a Message from a delivery token that was issued by another agent, or by an earlier run of this
// agent. The Message identifies only the job and its delivery.
//
// The boot argument is the id of the agent run that issued the token. The reference is the part of the token that
// [Message.AppendReference] wrote. Referred returns false if the reference is malformed.
func Referred(boot, reference string) (*Message, bool) {
	parts := strings.SplitN(reference, ".", 4)
	if len(parts) != 4 || parts[3] == "" {
		return nil, false
	}
	take, _ := strconv.ParseUint(parts[1], 36, 64)
	seq, _ := strconv.ParseUint(parts[2], 36, 64)
	m := &Message{Queue: parts[3], Seq: seq, Boot: boot, Take: take, Headers: map[string]string{}, Attempt: 1}
	// Encoding the reference again detects invalid numbers and other spellings of them.
	return m, string(m.AppendReference(nil)) == reference
}
