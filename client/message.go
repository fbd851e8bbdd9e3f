package client

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// ZeroCost is the Cost with which to publish a job that uses nothing. A Cost of 0 means the default.
const ZeroCost int64 = math.MinInt64

// The values of a Message's Dedup.
const (
	DedupWindow     = api.DedupWindow     // within the queue's dedup_window; the default too, but only this value covers delayed and undelayed jobs together
	DedupUnfinished = api.DedupUnfinished // while a job of that ID has not ended
	DedupNone       = api.DedupNone       // never
)

// Message is what Publish sends and a Handler gets.
type Message struct {
	Data        []byte
	Key         string            // the tenant: any UTF-8, at most 128 bytes once the agent has encoded it; "" is none
	Priority    string            // the level: its number, 0 the highest, or its name. A Handler gets the number
	ID          string            // finds the job, and suppresses duplicates of the same key: see Dedup
	Kind        string            // what the job does, such as "billing.send_invoice": at most 128 bytes
	ContentType string            //
	Headers     map[string]string // of the application; a Handler gets the names in lower case
	Cost        int64             // what the job will use, such as tokens: at most 10⁹. Publish takes 0 for the default, 1; see ZeroCost
	Lock        string            // a name that the job holds from its first start until it ends, such as "doc-17": at most 256 bytes
	LockLimit   int               // the job starts only while Lock has fewer holders: at most 10⁶. Publish takes 0 for the default, 1

	// These are for Publish. Their zero values mean: not given, the queue decides.

	Plan     string        // of the tenant, from now on: a name under the queue's plans
	Weight   string        // 0 < weight ≤ 1000; three decimals count
	Dedup    api.Dedup     // when the ID makes this one a duplicate: DedupWindow, DedupUnfinished or DedupNone
	Replace  string        // with an ID: "true" takes the place of the waiting message of that ID; a duration bounds how long that can go on
	Delay    time.Duration // deliver not before this long from now
	At       time.Time     // or not before then
	TTL      time.Duration // after this long it no longer starts, not even for a retry
	Compress string        // "gzip": compress this one, whatever the queue says
	Timeout  time.Duration // the time limit of each attempt

	// These are for a Handler. Publish ignores them.

	Queue      string
	Seq        uint64    // its number in the queue
	Attempt    int       // 1 at the first delivery
	EnqueuedAt time.Time // when it was stored
	Fence      uint64    // of a queue with a single active consumer: only grows, so that storage can refuse who comes too late
	Token      string    // names this delivery

	MaxAttempts int       // the job is given up when this attempt fails; 0 is never
	Snoozes     int       // how often it was snoozed
	TimeoutAt   time.Time // when this attempt is revoked; zero without a time limit

	report *report // what the handler has set; nil until then in a message that no worker made
}

// newMessage makes a Message of d. It copies the payload, so that a slow message does not keep the others of its answer in memory.
func newMessage(d *api.Delivery) *Message {
	m := &Message{
		Data: bytes.Clone(d.Payload()), Key: d.Key, Priority: strconv.Itoa(d.Priority), ID: d.ID, Kind: d.Kind, ContentType: d.ContentType, Headers: d.Headers,
		Queue: d.Queue, Seq: d.Seq, Attempt: d.Attempt, EnqueuedAt: d.EnqueuedAt, Fence: d.Fence, Token: d.Token,
		Cost: d.Cost, MaxAttempts: d.MaxAttempts, Snoozes: d.Snoozes, TimeoutAt: d.TimeoutAt,
	}
	if d.Lock != "" {
		m.Lock, m.LockLimit = d.Lock, max(d.LockLimit, 1)
	}
	return m
}
