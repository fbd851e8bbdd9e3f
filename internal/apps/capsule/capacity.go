package capsule

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// capacity holds the inputs from which a capsule computes how many jobs can run at once. These are the configured
// limit, and the number of jobs that each worker session has declared it can run. The declarations are kept even while
// followsSessions is false, because a reload can turn it on.
type capacity struct {
	configured      int
	followsSessions bool                             // configured is only a minimum
	sessions        map[context.Context]*declaration // by session context; a process may have several sessions
	declared        int                              // the sum of the sessions' slots
	// undeclaredAt is when a worker that has declared no slots last had an open pull. It is zero once no such worker is left.
	undeclaredAt time.Time
}

// declaration records how many jobs a live session has said that it can run at once.
type declaration struct {
	slots    int
	worker   *inflight.Worker
	handlers interface{ Overdue() int } // see Request.Handlers
	pulls    int                        // how many pulls of the session are open
	askedAt  time.Time                  // when the last one ended, if it found no job
	unwatch  func() bool                // cancels the callback for the session's end
	sequence pullSequence
}

// overdue returns how many of the declared slots are held by handlers whose jobs the leader no longer counts.
func (d *declaration) overdue() int {
	if d.handlers == nil {
		return 0
	}
	return min(d.handlers.Overdue(), d.slots)
}

// concurrency returns the limit. A worker that is full of adopted jobs sends no pull, so it has not declared its slots.
// Those jobs must not take the slots that other workers have declared.
func (k *capacity) concurrency(adopted int) int {
	if !k.followsSessions {
		return k.configured
	}
	return max(k.configured, min(k.declared+adopted, api.MaxSlots))
}

// declare records a new pull, and how many jobs its session can run at once (r.Slots). The record is removed when the
// session ends. declare returns that record, or nil if the session has never declared its slots.
func (c *Capsule) declare(r *Request) *declaration {
	k, session := &c.capacity, r.Session
	d := k.sessions[session]
	if d == nil && r.Slots == 0 {
		return nil
	}
	if d == nil {
		d = &declaration{worker: r.Worker, handlers: r.Handlers}
		d.unwatch = context.AfterFunc(session, func() { c.update(func(time.Time) { c.undeclare(session) }) })
		if k.sessions == nil {
			k.sessions = map[context.Context]*declaration{}
		}
		k.sessions[session] = d
	}
	d.pulls++
	if r.Slots != 0 {
		k.declared += r.Slots - d.slots
		d.slots = r.Slots
	}
	return d
}

// notePullEnded records the end of a pull.
func (k *capacity) notePullEnded(p *pull, now time.Time) {
	d := p.declaration
	if d == nil {
		k.undeclaredAt = now
		return
	}
	d.pulls--
	d.askedAt = time.Time{}
	if len(p.messages) == 0 && !p.abandoned {
		d.askedAt = now
	}
}

func (c *Capsule) undeclare(session context.Context) {
	k := &c.capacity
	if d, known := k.sessions[session]; known {
		d.unwatch()
		k.declared -= d.slots
		delete(k.sessions, session)
	}
}

// SetConcurrency sets a fixed limit on the capsule's jobs in flight, like SetCapacity(n, false). Lowering the limit
// does not interrupt running jobs.
func (c *Capsule) SetConcurrency(n int) { c.SetCapacity(n, false) }

// SetCapacity limits the capsule to n running jobs. If the follow argument is true, n is only a minimum, and the limit
// grows to the total number of jobs that the connected workers say they can run.
func (c *Capsule) SetCapacity(n int, follow bool) {
	c.update(func(time.Time) { c.capacity.configured, c.capacity.followsSessions = n, follow })
}

// Concurrency returns the current limit on the capsule's jobs in flight.
func (c *Capsule) Concurrency() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.concurrency
}
