package agent

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/overview"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// DashboardURL is what to open in a browser on this host, once Start has returned; "" when there is no dashboard.
func (a *Agent) DashboardURL() string {
	if a.dashboard == nil {
		return ""
	}
	return a.dashboard.URL()
}

func (e engine) DashboardLink() (*api.DashboardLink, error) {
	if e.dashboard == nil {
		return nil, &api.Error{Code: api.CodeNotFound, Message: "this agent has no dashboard: set listen.dashboard_http"}
	}
	return &api.DashboardLink{URL: e.dashboard.Link()}, nil
}

func (e engine) Book() delivery.Stats          { return e.book.Stats() }
func (e engine) Samples() []overview.Sample    { return e.overviews.Samples() }
func (e engine) Definitions() []config.Queue   { return e.group.Definitions() }
func (e engine) Pulse(name string) queue.Pulse { return e.seat(name).Position().Pulse }

func (e engine) FixedWeight(def config.Queue, key string) (float64, bool) {
	w := e.weightOf(def, key, def.PlanOf(key, ""))
	return w.Weight, w.From != api.WeightMessages
}

func (e engine) Oldest(ctx context.Context, queue, key string) (float64, error) {
	def, _ := e.group.Definition(queue)
	found, err := e.peek(ctx, def, leader.Peek{Max: 1, Key: &key})
	if err != nil || len(found) == 0 {
		return -1, err
	}
	return max(time.Since(found[0].EnqueuedAt), 0).Seconds(), nil
}

func (e engine) Latest(ctx context.Context, queue string, most int) ([]api.DeadLetter, error) {
	list, err := e.client.Dead.Latest(ctx, queue, most)
	return list, apierror.Broker(err)
}

// Overview implements socket.Agent. It has no dead letters: those are for operators, see the admin socket.
func (e engine) Overview(ctx context.Context) (*api.Overview, error) {
	last, err := e.overviews.Overview(ctx)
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
