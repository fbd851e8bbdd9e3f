package node

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// BeginDrain makes the capsules stop taking jobs. Call it once.
func (n *Node) BeginDrain() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.drainBegan)
	for c := range n.Roster().Capsules() { // order does not matter: the capsules are independent
		c.Drain()
	}
}

// DrainBegan returns a channel that BeginDrain closes.
func (n *Node) DrainBegan() <-chan struct{} { return n.drainBegan }

// Draining reports whether a drain has begun.
func (n *Node) Draining() bool { return IsClosed(n.drainBegan) }

// State returns [api.StateActive] or [api.StateDraining].
func (n *Node) State() string {
	if n.Draining() {
		return api.StateDraining
	}
	return api.StateActive
}

// AwaitDrain blocks until no job is in flight, the configured drain timeout passes, or the agent stops. It checks both the
// delivery registry and the capsules, which fetch jobs for workers. The registry alone could miss a job, because it
// learns of the job shortly after a capsule has given it to a worker's request.
func (n *Node) AwaitDrain() {
	const pollInterval = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(n.Life, n.Settings().Agent.DrainTimeout)
	defer cancel()
	for ; n.Book.WaitIdle(ctx) == nil && ctx.Err() == nil; time.Sleep(pollInterval) {
		inFlight := 0
		for c := range n.Roster().Capsules() { // the sum does not depend on the order
			inFlight += c.Status().InFlight
		}
		if inFlight == 0 {
			return
		}
	}
	if n.Life.Err() == nil {
		n.Log.Warn("the drain timeout has passed; running jobs continue until the agent stops", "messages", n.Book.InFlight())
	}
}

// IsClosed reports whether c is closed. It does not block.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
