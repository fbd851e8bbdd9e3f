package node

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

const (
	// newQueueTimeout is how long AwaitQueues waits for a new queue to serve.
	newQueueTimeout = 5 * time.Second
	// QueuePollInterval is the time between two checks while a caller waits for a queue to be set up.
	QueuePollInterval = 5 * time.Millisecond
)

// Definition returns the settings of a queue that this agent currently uses to deliver jobs. They can briefly lag
// behind the settings that all agents have agreed on. Until the queue is set up, Definition returns the agreed
// settings. It returns false for an unknown queue.
//
// Publishes and reads use the same settings as deliveries. Otherwise a job could get a priority level that the
// delivering code does not know yet, and would be served at the lowest level.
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

// AllApplied yields the applied definition of each queue that is set up, in no particular order.
func (n *Node) AllApplied() iter.Seq[*config.Queue] {
	return func(yield func(*config.Queue) bool) {
		n.applied.Range(func(_, def any) bool { return yield(def.(*config.Queue)) })
	}
}

// Apply gives a queue's definition to all capsules that read the queue, and records it for [Node.Applied]. No capsule
// can be added or removed during the call.
func (n *Node) Apply(def config.Queue) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for cc, c := range n.Readers(def.Name) {
		n.Leases.Define(def, *cc)
		c.Define(def)
	}
	n.applied.Store(def.Name, new(def))
}

// Serves reports whether a queue is set up and has a leader. The queue must be in the roster.
func (n *Node) Serves(queue string) bool {
	_, defined := n.Applied(queue)
	return defined && n.Member(queue).Position().Leader != ""
}

// AwaitQueues blocks until all the queues serve, ctx ends, or newQueueTimeout passes. [Node.WatchProblems] reports the
// queues that still do not serve.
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
