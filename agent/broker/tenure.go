package broker

import (
	"sync/atomic"
	"time"
)

// Tenure is a lease epoch: one uninterrupted period in which a worker is the single active consumer of a queue. A nil
// Tenure stands for a queue without a single active consumer, and is always trusted and held. It is safe for concurrent
// use.
type Tenure struct {
	fence uint64
	held  func() (fence uint64, until time.Time)
	freed atomic.Bool
}

// NewTenure returns the lease epoch with the fencing token fence. held must return the fencing token and the expiry
// time of the current lease. It is called for every job, and must be safe for concurrent use.
func NewTenure(fence uint64, held func() (fence uint64, until time.Time)) *Tenure {
	return &Tenure{fence: fence, held: held}
}

// Fence returns the fencing token of the lease epoch, which is above 0. It returns 0 if t is nil.
func (t *Tenure) Fence() uint64 {
	if t == nil {
		return 0
	}
	return t.fence
}

// Free allows the jobs of this lease epoch to be settled even after the lease has ended. Call it when the queue no
// longer has a single active consumer.
func (t *Tenure) Free() { t.freed.Store(true) }

// Trusted reports whether the lease is still valid at the time now, so that jobs taken under it may be delivered.
func (t *Tenure) Trusted(now time.Time) bool { return t == nil || now.Before(t.Until()) }

// Held reports whether jobs taken in this lease epoch may be settled at the time now. They may while the lease is
// valid, and after [Tenure.Free].
func (t *Tenure) Held(now time.Time) bool { return t.Trusted(now) || t.freed.Load() }

// Until returns the time at which the lease expires unless it is renewed. It returns the zero time if this lease epoch
// is over. t must not be nil.
func (t *Tenure) Until() time.Time {
	fence, until := t.held()
	if fence != t.fence {
		return time.Time{}
	}
	return until
}

// Fence returns the fencing token of the lease under which the job was taken, or 0 if the queue has no single active
// consumer.
func (m *Message) Fence() uint64 { return m.Tenure.Fence() }
