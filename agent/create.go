package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// newQueuePatience is how long a reload or a first use waits for a new queue to serve.
	newQueuePatience = 5 * time.Second
	// newQueuePoll is how often it looks.
	newQueuePoll = 5 * time.Millisecond
)

// createQueue adds a queue and a capsule of one name, unless that is taken, and waits for the queue to serve.
// So does a call that finds the queue being created by another.
func (a *Agent) createQueue(ctx context.Context, name string) error {
	if err := a.addDevQueue(name); err != nil {
		return err
	}
	if a.seat(name) != nil && !a.serves(name) {
		a.awaitQueues(ctx, name)
	}
	return nil
}

func (a *Agent) addDevQueue(name string) error {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	if a.seat(name) != nil || a.capsule(name) != nil {
		return nil
	}
	cfg, err := a.settings().WithDevQueue(name)
	if err == nil {
		_, err = a.applyLocked(cfg)
	}
	if err != nil {
		return &api.Error{Code: api.CodeUnknownQueue, Message: fmt.Sprintf("there is no queue %.64q, and it cannot be created: %v", name, err)}
	}
	a.log.Warn("created a queue on first use: outside --dev, list it in the configuration file", "queue", name)
	return nil
}

// serves reports whether a queue of the roster has its streams and a leader.
func (a *Agent) serves(queue string) bool {
	_, defined := a.applied.Load(queue)
	return defined && a.seat(queue).Position().Leader != ""
}

// awaitQueues waits a while for queues to serve. Those that do not are reported by watchProblems.
func (a *Agent) awaitQueues(ctx context.Context, queues ...string) {
	ctx, cancel := context.WithTimeout(ctx, newQueuePatience)
	defer cancel()
	for slices.ContainsFunc(queues, func(queue string) bool { return !a.serves(queue) }) {
		select {
		case <-time.After(newQueuePoll):
		case <-ctx.Done():
			return
		}
	}
}
