package shares

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// copyTimeout is how long after the last event a meter waits for copies.
const copyTimeout = time.Minute

// copyPollInterval is how often [Meter.WaitForCopies] asks NATS.
const copyPollInterval = 50 * time.Millisecond

// copies counts the events that this agent has emitted, and that JetStream has yet to copy into the stream. Copying
// pauses after a restart of NATS, and a flood would meanwhile find the stream empty. Any new message of the stream counts
// as an arrival, so the count errs on the low side.
type copies struct {
	awaited api.Amount
	addedAt time.Time
	lastSeq uint64 // of the stream, at the last look
}

// update returns the copies that are still awaited, given the stream's last sequence.
func (c *copies) update(lastSeq uint64) api.Amount {
	arrived := int64(max(lastSeq, c.lastSeq) - c.lastSeq)
	if arrived >= c.awaited.Count || time.Since(c.addedAt) > copyTimeout {
		c.awaited = api.Amount{}
	} else {
		add(&c.awaited, -arrived, -arrived*(c.awaited.Bytes/c.awaited.Count))
	}
	c.lastSeq = lastSeq
	return c.awaited
}

// AwaitCopy says that the permitted write is an event, whose copy arrives later. Call it before the write. If nothing
// new was stored, call the function that it returns.
func (p Permit) AwaitCopy() (cancel func()) {
	count := func(n int64) {
		m := p.meter
		m.mu.Lock()
		defer m.mu.Unlock()
		add(&m.copies.awaited, n, n*p.size)
		m.copies.addedAt = time.Now()
		p.tenant.awaitedCopies = max(min(p.tenant.awaitedCopies+n, m.copies.awaited.Count), 0)
	}
	count(1)
	return func() { count(-1) }
}

// WaitForCopies blocks until the awaited copies have arrived, a request to NATS fails, or ctx ends.
func (m *Meter) WaitForCopies(ctx context.Context) {
	m.mu.Lock()
	awaited := m.copies.awaited.Count
	m.mu.Unlock()
	for awaited > 0 && ctx.Err() == nil {
		v, err := m.look(ctx, "")
		if err != nil {
			return
		}
		m.mu.Lock()
		awaited = m.copies.update(v.last).Count
		m.mu.Unlock()
		if awaited > 0 {
			time.Sleep(copyPollInterval)
		}
	}
}
