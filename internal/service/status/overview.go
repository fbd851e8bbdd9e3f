package status

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/service/apierror"
)

// Definitions returns the current definitions of all queues.
func (rep *Reporter) Definitions() []config.Queue { return rep.node.Group.Definitions() }

// Pulse returns the last known summary of a queue's activity, without sending a request.
func (rep *Reporter) Pulse(name string) queue.Pulse { return rep.node.Member(name).Position().Pulse }

// FixedWeight returns a tenant's weight, and whether an override, the configuration or a plan sets it.
func (rep *Reporter) FixedWeight(def config.Queue, key string) (float64, bool) {
	w := rep.WeightOf(def, key, def.PlanOf(key, ""))
	return w.Weight, w.From != api.WeightMessages
}

// Oldest returns the age in seconds of a tenant's oldest waiting job, or -1 if no job is waiting.
func (rep *Reporter) Oldest(ctx context.Context, queue, key string) (float64, error) {
	def, _ := rep.node.Group.Definition(queue)
	found, err := rep.node.Peek(ctx, def, leader.Peek{Max: 1, Key: &key})
	if err != nil || len(found) == 0 {
		return -1, err
	}
	return max(time.Since(found[0].EnqueuedAt), 0).Seconds(), nil
}

// Latest returns up to the given number of a queue's most recent dead letters, the newest first.
func (rep *Reporter) Latest(ctx context.Context, queue string, most int) ([]api.DeadLetter, error) {
	list, err := rep.node.Client.Dead.Latest(ctx, queue, most)
	return list, apierror.Broker(err)
}

// VisitRetries calls visit with the priority level and the tenant of each retry among a queue's delayed jobs.
func (rep *Reporter) VisitRetries(ctx context.Context, def config.Queue, visit func(level int, key string)) error {
	return rep.node.Client.Delays.VisitRetries(ctx, def, visit)
}

// Overview returns the latest snapshot of the agent and its queues. It omits the recent dead letters, because those are
// available only to operators, through the admin socket.
func (rep *Reporter) Overview(ctx context.Context) (*api.Overview, error) {
	last, err := rep.Overviews.Overview(ctx)
	if err != nil {
		return nil, &api.Error{Code: api.CodeBroker, Message: "the agent is stopping: " + err.Error()}
	}
	o := *last
	o.Queues = append([]api.QueueOverview(nil), o.Queues...)
	for i := range o.Queues {
		o.Queues[i].Latest = []api.DeadLetter{}
	}
	return &o, nil
}
