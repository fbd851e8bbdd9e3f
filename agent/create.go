package agent

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
)

// createQueue adds a queue with the given name, and a capsule of the same name from which workers pull its jobs. It
// adds nothing if either exists already. It then waits a few seconds for the queue to become usable, even if a
// concurrent call created the queue.
func (a *Agent) createQueue(ctx context.Context, name string) error {
	var err error
	a.node.Reconfigure(func() { err = a.addDevQueueLocked(name) })
	if err != nil {
		return err
	}
	if a.node.Member(name) != nil && !a.node.Serves(name) {
		a.node.AwaitQueues(ctx, name)
	}
	return nil
}

// addDevQueueLocked adds a queue and a capsule with the development defaults to the configuration. It does nothing if
// the name is taken. Call it inside [node.Node.Reconfigure].
func (a *Agent) addDevQueueLocked(name string) error {
	if a.node.Member(name) != nil || a.node.Capsule(name) != nil {
		return nil
	}
	cfg, err := a.node.Settings().WithDevQueue(name)
	if err == nil {
		_, err = a.applyLocked(cfg)
	}
	if err != nil {
		return &api.Error{Code: api.CodeUnknownQueue, Message: fmt.Sprintf("there is no queue %.64q, and it cannot be created: %v", name, err)}
	}
	a.log.Warn("created a queue on first use: outside --dev, list it in the configuration file", "queue", name)
	return nil
}
