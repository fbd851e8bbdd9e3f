package node

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

const (
	// newQueueTimeout is how long a reload or a first use waits for a new queue to serve.
	newQueueTimeout = 5 * time.Second
	// QueuePollInterval is how often it looks.
	QueuePollInterval = 5 * time.Millisecond
)

// Definition returns the definition of a queue that the capsules follow, which is the one in force a moment later. Publishers and readers
// use it too, because a job of a level that the capsules do not know yet would be served at the lowest level.
func (n *Node) Definition(queue string) (config.Queue, bool) {
	if applied, ok := n.Applied(queue); ok {
		return *applied, true
	}
	return n.Group.Definition(queue)
}

// Applied returns the definition that was last passed to Apply for a queue. ok is false until the queue's streams are set up. The caller
// must not change the definition.
func (n *Node) Applied(queue string) (def *config.Queue, ok bool) {
	value, ok := n.applied.Load(queue)
	if !ok {
		return nil, false
	}
	return value.(*config.Queue), true
}

// AllApplied yields the result of Applied for each queue that is set up, in no particular order.
func (n *Node) AllApplied() iter.Seq[*config.Queue] {
	return func(yield func(*config.Queue) bool) {
		n.applied.Range(func(_, def any) bool { return yield(def.(*config.Queue)) })
	}
}

// Apply has the capsules of a queue follow a definition. None comes or goes meanwhile.
func (n *Node) Apply(def config.Queue) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for cc, c := range n.Readers(def.Name) {
		n.Leases.Define(def, *cc)
		c.Define(def)
	}
	n.applied.Store(def.Name, new(def))
}

// Serves reports whether a queue of the roster has its streams and a leader.
func (n *Node) Serves(queue string) bool {
	_, defined := n.Applied(queue)
	return defined && n.Member(queue).Position().Leader != ""
}

// AwaitQueues waits a while for queues to serve. Those that do not are reported by watchProblems.
func (n *Node) AwaitQueues(ctx context.Context, queues ...string) {
	ctx, cancel := context.WithTimeout(ctx, newQueueTimeout)
	defer cancel()
	for slices.ContainsFunc(queues, func(queue string) bool { return !n.Serves(queue) }) {
		select {
		case <-time.After(QueuePollInterval):
		case <-ctx.Done():
			return
		}
	}
}
