package dashboard

import (
	"context"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/overview"
	"github.com/fairlead/fairlead/internal/base/tcp"
)

const (
	// MaxConnections limits the dashboard's open connections. A browser opens up to six.
	MaxConnections = 128
	// responseTimeout limits the time for one response. It allows for queues that are slow to query.
	responseTimeout = 20 * time.Second
)

var bounds = tcp.Bounds{
	Connections: MaxConnections,
	HeaderBytes: 16 << 10, // browsers also send the cookies of other services on this host
	Request:     5 * time.Second, Answer: responseTimeout, Idle: 30 * time.Second,
}

// Overviews provides the snapshots of the agent that the dashboard shows. It is safe for concurrent use.
type Overviews interface {
	// Snapshot returns a current snapshot of the agent and its queues.
	Snapshot(ctx context.Context) (*overview.Snapshot, error)
	// Keys returns the keys of a queue's tenants that have figures or are paused. The caller may change the slice.
	Keys(ctx context.Context, queue string) ([]string, error)
	// History returns each queue's activity during the last hour, by queue name.
	History() map[string][]api.Moment
	// Tenant returns a tenant's statistics, or nil if there are none.
	Tenant(ctx context.Context, queue, key string) (*api.TenantOverview, error)
}

// Queues looks into the agent's queues, with the services that the sockets use. It is safe for concurrent use.
type Queues interface {
	Definition(queue string) (config.Queue, bool)
	Tenant(ctx context.Context, queue, key string) (*api.Tenant, error)
	Job(ctx context.Context, queue string, seq uint64, wait time.Duration) (*api.Job, error)
	Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error)
	DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error)
	EndedContent(ctx context.Context, def *config.Queue, job *api.Job) (content *api.Content, whyNone string, err error)
	SearchSchedules(ctx context.Context, def *config.Queue, key *string, text string, most int) (found []api.Schedule, more bool, err error)
}

// Workers lists the agent's worker processes, as the admin socket does. It is safe for concurrent use.
type Workers interface {
	Workers() *api.WorkerList
}

// Options configure a Server, and provide its data sources. All are required.
type Options struct {
	// Address is the configured listen address, as host:port. Requests may name its host or a loopback host.
	Address   string
	Settings  Settings
	Overviews Overviews
	Queues    Queues
	Workers   Workers
	Admin     http.Handler // the admin socket's handler, for browsers that have signed in
	Logger    hclog.Logger
}

// Server serves the dashboard on one listener. It is safe for concurrent use.
type Server struct {
	*tcp.Server
	handler *handler
}

// Start starts serving the dashboard on l in the background. Stop closes l.
func Start(l net.Listener, o Options) *Server {
	h := &handler{Options: o, hosts: newAllowedHosts(o.Address), lookups: make(chan struct{}, maxConcurrentLookups)}
	return &Server{tcp.Serve(l, h, bounds, o.Logger, "the dashboard has stopped"), h}
}

// Link returns a new sign-in URL below [Server.URL]. The browser that opens it may then perform operator
// actions. The URL works once, within 5 minutes.
func (s *Server) Link() string {
	return strings.TrimSuffix(s.URL(), "/") + enterPath + s.handler.links.issue(linkTTL)
}

// URL returns dashboard.url if it is set, and otherwise the dashboard's address for a browser on this host.
func (s *Server) URL() string {
	if public := s.handler.publicURL(); public.Host != "" {
		return public.String() + "/"
	}
	host, port, _ := net.SplitHostPort(s.Address())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return "http://" + net.JoinHostPort(host, port) + "/"
}
