package broker

import (
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/queue"
)

// Message is one message that a leader handed out: it is in this agent's hands, and in nobody else's, until it is finished or
// returned. All exported fields are read-only once the message was handed out.
type Message struct {
	Queue string
	Seq   uint64 // in the queue's stream; never reused, also not by a recreated stream
	Level int    // the level it is served at; 0 is the highest
	Key   string // tenant key, decoded; "" is unkeyed
	headers.Fields
	Data       []byte // the payload as it is stored. When that is Compressed, Payload is what was published
	EnqueuedAt time.Time
	Asked      time.Time // when the leader was asked for it
	Expires    time.Time // not to be handed out from then on; zero is never
	Attempt    int       // 1 for the first try

	MaxAttempts int // 0: no limit
	Snoozes     int
	TimeLimit   time.Duration // of this attempt; 0: none
	Job         *inflight.Job // its slot; nil if only its token is known
	// Boot and Take name the delivery: the agent's run, and its take.
	Boot string
	Take uint64
	// Tenure is the one that the message was taken in; nil for a queue that needs none.
	Tenure *Tenure
}

// NewMessage returns the message for a job of the named queue that a leader has handed out. The caller sets the fields that describe the
// delivery: Boot, Take, Asked, Tenure, the limits and Job.
func NewMessage(name string, t *queue.Taken) *Message {
	stored := t.Content.(*nats.Msg)
	return &Message{
		Queue: name, Seq: t.Seq, Level: t.Level, Key: t.Key, Fields: headers.Read(stored.Header), Data: stored.Data, EnqueuedAt: t.Stored,
		Expires: t.Expires, Attempt: t.Attempt, Snoozes: t.Snoozes,
	}
}

// Taken is [NewMessage] for a job that was handed out to this connection's agent. It also counts an unusable weight.
func (c *Client) Taken(name string, t *queue.Taken, take uint64, asked time.Time, tenure *Tenure) *Message {
	m := NewMessage(name, t)
	m.Boot, m.Take, m.Asked, m.Tenure = c.boot, take, asked, tenure
	if m.Unusable {
		c.counters.PoisonWeights.Add(1)
	}
	return m
}

// Payload returns the payload as it was published; see [headers.Expand].
func (m *Message) Payload(limit int64) ([]byte, error) {
	return headers.Expand(m.Data, m.Compressed, m.Size, limit)
}

// Peeked returns the message as a peek shows it.
func (m *Message) Peeked(limit int64) api.Peeked {
	return api.Peeked{
		Queue: m.Queue, Priority: m.Level, Key: m.Key, Seq: m.Seq, ID: m.ID, Kind: m.Kind, EnqueuedAt: m.EnqueuedAt.UTC(), Content: headers.Show(m.Data, m.Fields, limit),
		Lock: m.Lock, LockLimit: m.LockLimit, Attributes: m.Attributes,
	}
}

// Expired reports whether the message may no longer be delivered.
func (m *Message) Expired(now time.Time) bool { return !m.Expires.IsZero() && !now.Before(m.Expires) }

// AppendReference appends the second part of a message's token: its delivery, its sequence and its queue. With it, any agent of the
// queue can settle the message.
func (m *Message) AppendReference(b []byte) []byte {
	if m.Boot == "" {
		return b
	}
	b = strconv.AppendUint(append(b, '.'), m.Take, 36)
	b = strconv.AppendUint(append(b, '.'), m.Seq, 36)
	return append(append(b, '.'), m.Queue...)
}

// Referred reads a token that another run of an agent has made, up to its number: the message is one of which only the delivery is known.
func Referred(boot, reference string) (*Message, bool) {
	parts := strings.SplitN(reference, ".", 4)
	if len(parts) != 4 || parts[3] == "" {
		return nil, false
	}
	take, _ := strconv.ParseUint(parts[1], 36, 64)
	seq, _ := strconv.ParseUint(parts[2], 36, 64)
	m := &Message{Queue: parts[3], Seq: seq, Boot: boot, Take: take, Fields: headers.Fields{Headers: map[string]string{}}, Attempt: 1}
	return m, string(m.AppendReference(nil)) == reference // else something in it was no number, or not written as here
}
