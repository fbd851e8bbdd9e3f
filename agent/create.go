package agent

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
)

// createQueue adds a queue and a capsule of one name, unless that is taken, and waits for the queue to serve.
// So does a call that finds the queue being created by another.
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
