package broker

import (
	"sync/atomic"
	"time"
)

// Tenure is one uninterrupted period in which a worker holds the lease that makes it the single active consumer of a
// queue. Other comments call this period a lease epoch.
//
// A nil Tenure stands for a queue without a single active consumer. Its Trusted and Held methods always return true. A
// Tenure is safe for concurrent use.
type Tenure struct {
	fence uint64
	held  func() (fence uint64, until time.Time)
	freed atomic.Bool
}

// NewTenure returns a Tenure for the consumer lease with the given fencing token. The callback must return the fencing
// token and the expiry time of the current lease. It is called for every job, and must be safe for concurrent use.
func NewTenure(fence uint64, held func() (fence uint64, until time.Time)) *Tenure {
	return &Tenure{fence: fence, held: held}
}

// Fence returns the fencing token of the tenure's consumer lease, which is above 0. It returns 0 if t is nil.
func (t *Tenure) Fence() uint64 {
	if t == nil {
		return 0
	}
	return t.fence
}

// Free allows workers to report the results of this tenure's jobs even after the consumer lease has ended. Call it when
// the queue no longer has a single active consumer.
func (t *Tenure) Free() { t.freed.Store(true) }

// Trusted reports whether the lease is still valid at the time now, so that jobs taken under it may be delivered.
func (t *Tenure) Trusted(now time.Time) bool { return t == nil || now.Before(t.Until()) }

// Held reports whether, at the given time, a worker is allowed to report the result of a job that it received during
// this tenure. That is allowed while the consumer lease is valid, and at any time after a call of [Tenure.Free].
func (t *Tenure) Held(now time.Time) bool { return t.Trusted(now) || t.freed.Load() }

// Until returns the time at which the consumer lease expires unless it is renewed. It returns the zero time if this
// tenure is over. t must not be nil.
func (t *Tenure) Until() time.Time {
	fence, until := t.held()
	if fence != t.fence {
		return time.Time{}
	}
	return until
}

// Fence returns the fencing token for the job's worker, or 0 if the queue has no single active consumer. It is at least that
// of the lease under which the job was taken.
func (m *Message) Fence() uint64 { return m.Tenure.Fence() + m.FenceOffset }
