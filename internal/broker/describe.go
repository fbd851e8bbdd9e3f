package broker

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// NATS sends a job's headers only together with its payload. After a kill, the agent may want the headers of every running
// job at once. These limits keep those payloads from filling its memory, and from delaying the election.
const (
	maxDescribeReads = 8
	// Optional reads get describeBytesPerSecond, and may be ahead of that rate by describeBurst.
	describeBytesPerSecond = 8 << 20
	describeBurst          = 8 * time.Second
)

// describeBudget counts the bytes of the optional reads. The zero value has its whole burst left.
type describeBudget struct {
	mu        sync.Mutex
	paidUntil time.Time // when the rate will have paid for the reads so far
}

func (b *describeBudget) isUsedUp() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Until(b.paidUntil) >= describeBurst
}

func (b *describeBudget) charge(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	debt := max(time.Until(b.paidUntil), 0) + time.Duration(bytes)*time.Second/describeBytesPerSecond
	b.paidUntil = time.Now().Add(min(debt, 2*describeBurst)) // a few failed reads must not stop all others for minutes
}

// Describe completes a message from [Referred] with the job's level, tenant, headers and time, which it reads from the
// queue's stream. It leaves m unchanged if the job is no longer there.
func (c *Client) Describe(ctx context.Context, def *config.Queue, m *Message) error {
	return c.describe(ctx, def, m, nil)
}

// TryDescribe is like [Client.Describe], for a caller that can do without the result. It also leaves m unchanged after an
// error, or if its recent calls have read many megabytes.
func (c *Client) TryDescribe(ctx context.Context, def *config.Queue, m *Message) {
	_ = c.describe(ctx, def, m, &c.describeBudget)
}

// describe implements both. The budget is nil if the read is not optional.
func (c *Client) describe(ctx context.Context, def *config.Queue, m *Message, budget *describeBudget) error {
	select {
	case c.describeReads <- struct{}{}:
		defer func() { <-c.describeReads }()
	case <-ctx.Done():
		return wire.Translate(ctx.Err())
	}
	if budget != nil && (budget.isUsedUp() || ctx.Err() != nil) {
		return nil
	}
	stored, err := c.wire.Read(ctx, c.names.Stream(m.Queue), wire.Look{Seq: m.Seq})
	if stored == nil {
		if budget != nil && err != nil { // the server may still load and send the payload, whose size is unknown
			budget.charge(cmp.Or(def.Limits.MaxPayload, c.MaxPayload()))
		}
		return err
	}
	if budget != nil {
		budget.charge(int64(len(stored.Data)))
	}
	at := queue.AddressOf(def, stored.Subject[len(c.names.SubjectPrefix(m.Queue)):])
	m.Level, m.Key, m.Fields, m.EnqueuedAt = at.Level, at.Key, headers.Read(stored.Header), stored.Time
	return nil
}
