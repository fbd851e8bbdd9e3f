package dashboard

import (
	"context"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/tcp"
)

const (
	// MaxConnections is how many connections are open at a time. A browser has up to six.
	MaxConnections = 128
	// responseTimeout is for one answer, also when a queue can hardly be looked at.
	responseTimeout = 20 * time.Second
)

var bounds = tcp.Bounds{
	Connections: MaxConnections,
	HeaderBytes: 16 << 10, // cookies of other services on the same host come along
	Request:     5 * time.Second, Answer: responseTimeout, Idle: 30 * time.Second,
}

// Overviews is where overviews come from. It is safe for several goroutines.
type Overviews interface {
	// Overview returns an overview of now.
	Overview(ctx context.Context) (*api.Overview, error)
	// History returns the last hour of all queues.
	History() map[string][]api.Moment
}

// Options are what a server shows.
type Options struct {
	// Address is the one of the file, host:port. Its host may be asked for, beside loopback.
	Address   string
	Overviews Overviews
	Tenants   Tenants      // nil: there is no /tenant
	Profiles  Profiles     // nil: there is no /profile
	Schedules Schedules    // nil: a profile has none
	Jobs      Jobs         // nil: there is no /jobs
	Admin     http.Handler // answers as the admin socket does: for browsers that came by a link
	Logger    hclog.Logger
}

// Server shows the dashboard on one listener. Its methods are safe for several goroutines.
type Server struct {
	*tcp.Server
	handler *handler
}

// Start begins to answer on l, which Stop closes.
func Start(l net.Listener, o Options) *Server {
	h := &handler{Options: o, hosts: newAllowedHosts(o.Address), lookups: make(chan struct{}, maxConcurrentLookups)}
	return &Server{tcp.Serve(l, h, bounds, o.Logger, "the dashboard has stopped"), h}
}

// Link returns a new address to open in a browser on this host, which may act from then on. It can be opened once, within 5 minutes.
func (s *Server) Link() string {
	return strings.TrimSuffix(s.URL(), "/") + enterPath + s.handler.links.issue(linkTTL)
}

// URL is what to open in a browser on this host.
func (s *Server) URL() string {
	host, port, _ := net.SplitHostPort(s.Address())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return "http://" + net.JoinHostPort(host, port) + "/"
}
