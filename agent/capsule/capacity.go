package capsule

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// capacity is what a capsule's concurrency follows from. Declarations are kept also while they do not count, because a reload can change that.
type capacity struct {
	configured      int
	followsSessions bool                            // configured is only the least
	sessions        map[context.Context]declaration // a session is known by its context; a process may have several
	declared        int                             // the sum of their slots
}

// declaration is what a live session has said of itself.
type declaration struct {
	slots   int
	unwatch func() bool // stops waiting for the session's end
}

func (k *capacity) concurrency() int {
	if !k.followsSessions {
		return k.configured
	}
	return max(k.configured, min(k.declared, api.MaxSlots))
}

// declare notes the slots of a request's session.
func (c *Capsule) declare(r *Request) {
	k, session := &c.capacity, r.Session
	d, known := k.sessions[session]
	if r.Slots == 0 || r.Slots == d.slots {
		return
	}
	if !known {
		d.unwatch = context.AfterFunc(session, func() { c.update(func(time.Time) { c.undeclare(session) }) })
	}
	if k.sessions == nil {
		k.sessions = map[context.Context]declaration{}
	}
	k.declared += r.Slots - d.slots
	d.slots = r.Slots
	k.sessions[session] = d
	c.concurrency = k.concurrency()
}

func (c *Capsule) undeclare(session context.Context) {
	k := &c.capacity
	if d, known := k.sessions[session]; known {
		d.unwatch()
		k.declared -= d.slots
		delete(k.sessions, session)
		c.concurrency = k.concurrency()
	}
}

// SetConcurrency changes the number of slots. Slots in use stay in use.
func (c *Capsule) SetConcurrency(n int) { c.SetCapacity(n, false) }

// SetCapacity is SetConcurrency. With follow, n is only the least, and the capsule has as many slots as its live sessions declare.
func (c *Capsule) SetCapacity(n int, follow bool) {
	c.update(func(time.Time) {
		c.capacity.configured, c.capacity.followsSessions = n, follow
		c.concurrency = c.capacity.concurrency()
	})
}

// Concurrency returns the number of slots in force.
func (c *Capsule) Concurrency() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.concurrency
}
