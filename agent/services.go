package agent

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/apps/overview"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/admin"
	"github.com/fairlead/fairlead/internal/service/cron"
	"github.com/fairlead/fairlead/internal/service/events"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/service/status"
)

// services combines the agent's services into one value, which implements the interfaces that the sockets and the
// dashboard need.
//
// The services can assume that every queue or capsule name that they receive exists. The sockets pass only configured
// names, or ad hoc lists of configured queues, and a reload never removes a queue or capsule.
type services struct {
	pullService
	*node.Publisher
	*cron.Scheduler
	*events.Emitter
	*status.Reporter
	*admin.Service
	wholeAgent
}

// pullService is the subset of [node.Node] that the sockets call.
type pullService interface {
	Definition(queue string) (config.Queue, bool)
	Capsules() []config.Capsule
	Pull(ctx context.Context, name string, r capsule.Request) ([]*broker.Message, delivery.Owner, error)
	NoteDeliveries([]delivery.Delivery)
}

// wholeAgent implements the socket calls that concern the whole agent instead of one service.
type wholeAgent struct{ agent *Agent }

func (a *Agent) services() services {
	return services{a.node, a.publisher, a.scheduler, a.emitter, a.reporter, a.admin, wholeAgent{a}}
}

// Queue returns a queue's status for the sockets. Unlike the frequent readings for overviews, it includes the streams.
func (s services) Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error) {
	return s.QueueWithStreams(ctx, name, keys)
}

func (l wholeAgent) Drain(ctx context.Context) error { return l.agent.Drain(ctx) }

func (l wholeAgent) MaxStored() int64                    { return l.agent.node.Client.MaxPayload() }
func (l wholeAgent) SharesSyncs(queue string) bool       { return l.agent.node.Client.SharesSyncs(queue) }
func (l wholeAgent) PendingSettings(queue string) string { return l.agent.node.Group.Pending(queue) }

func (l wholeAgent) HasAssignedPlan(queue, key string) bool {
	return l.agent.node.AssignedPlan(queue, key).Plan != ""
}

// DashboardLink returns a new sign-in link for the dashboard, or an error if the dashboard is disabled.
func (l wholeAgent) DashboardLink() (*api.DashboardLink, error) {
	if l.agent.servers.dashboard == nil {
		return nil, &api.Error{Code: api.CodeNotFound, Message: "this agent has no dashboard: set listen.dashboard_http"}
	}
	return &api.DashboardLink{URL: l.agent.servers.dashboard.Link()}, nil
}

// metricsSource gives Prometheus scrapes access to the agent's state. It implements [metrics.Source].
type metricsSource struct{ agent *Agent }

// Status returns the agent's cached status. It does not query NATS, because every agent is scraped frequently. The
// health of the stream replicas needs no query here, since the agent that leads each queue reports it in its own
// metrics.
func (s metricsSource) Status() *api.AgentStatus           { return s.agent.reporter.CachedStatus() }
func (s metricsSource) Ready() error                       { return s.agent.Ready() }
func (s metricsSource) Book() delivery.Stats               { return s.agent.node.Book.Stats() }
func (s metricsSource) Definitions() []config.Queue        { return s.agent.reporter.Definitions() }
func (s metricsSource) Samples() []overview.Sample         { return s.agent.reporter.Overviews.Samples() }
func (s metricsSource) Health() map[string]delivery.Health { return s.agent.node.Book.Health() }

func (s metricsSource) Replicas(queue string) (down, behind int, known bool) {
	return s.agent.node.Client.Streams.Replicas.Unhealthy(queue)
}
