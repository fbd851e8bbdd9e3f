package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/dashboard"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/base/tcp"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/service/relay"
	"github.com/fairlead/fairlead/internal/service/status"
	"github.com/fairlead/fairlead/internal/service/store"
)

// servers holds the agent's socket servers and TCP servers. Each is nil until Start has opened it.
type servers struct {
	app, admin        *socket.Server
	probes            *tcp.Server       // nil if the probes are disabled
	dashboardListener net.Listener      // nil if the dashboard is disabled
	dashboard         *dashboard.Server // nil until serve is called
	store             *store.Socket     // nil without an embedded server
	serving           chan struct{}     // closed when the sockets answer
}

// listen binds the app socket, the admin socket, and the TCP addresses of the probes and the dashboard. Binding comes
// first, so that a second agent with the same configuration fails before it does anything else. The probes answer at
// once, but the sockets answer only after the serve method is called.
func (a *Agent) listen() (err error) {
	l := a.node.Settings().Listen
	app, err := a.openSocket(l.Socket, l.Mode)
	if err != nil {
		return fmt.Errorf("the app socket cannot be opened: %w", err)
	}
	o := socket.Options{
		Agent: a.services(), Admin: a.admin, Events: a.emitter, Schedules: a.scheduler, Steps: a.steps,
		Book: a.node.Book, Draining: a.node.DrainBegan(), Face: socket.App, Logger: a.log.Named("socket"),
		Allow: socket.AllowList{UIDs: l.AllowUIDs, GIDs: l.AllowGIDs}, Publishers: socket.AllowList{UIDs: l.PublishUIDs, GIDs: l.PublishGIDs},
	}
	if a.o.CreateQueues {
		o.Create = a.createQueue
	}
	a.servers.app = socket.New(app, o)
	if a.o.OutboxDB != nil {
		a.relay = relay.New(relay.Table{DB: a.o.OutboxDB, Schema: a.o.OutboxSchema}, o, a.log.Named("outbox"))
		a.reporter.Outbox = a.relay.Status
	} else if a.o.OutboxOff != "" {
		a.reporter.Outbox = func() (*api.OutboxStatus, []string) { return nil, []string{a.o.OutboxOff} }
	}
	adminSocket, err := a.openSocket(l.AdminSocket, 0o600)
	if err != nil {
		return fmt.Errorf("the admin socket cannot be opened: %w", err)
	}
	o.Face, o.Logger, o.Allow = socket.Admin, a.log.Named("admin"), socket.AllowList{}
	a.servers.admin = socket.New(adminSocket, o)
	probe, err := a.listenTCP(l.ProbesHTTP, config.DefaultProbesHTTP, tcp.Setting{Name: "listen.probes_http", Without: "/livez, /readyz and /metrics"})
	if err != nil {
		return err
	}
	// Serve the probes at once, so that an agent that is waiting for NATS is reported as alive but not ready.
	if probe != nil {
		a.servers.probes = tcp.Serve(probe, status.ProbeHandler(a.servers.serving, a.Ready, a.metrics.Handler()), status.ProbeBounds, a.log.Named("probes"), "the server for probes and metrics has stopped")
	}
	a.servers.dashboardListener, err = a.listenTCP(l.DashboardHTTP, config.DefaultDashboardHTTP, tcp.Setting{Name: "listen.dashboard_http", Without: "the dashboard"})
	return err
}

func (a *Agent) openSocket(path string, mode fs.FileMode) (*socket.Listener, error) {
	if a.o.InProcess != nil {
		return socket.Adopt(a.o.InProcess.Listen(path), path), nil
	}
	return socket.Listen(path, mode)
}

// listenTCP opens a TCP listener for a setting. It returns a nil listener if address is empty.
//
// If address is the default and is in use, for example by another agent on this host, listenTCP logs a warning and
// returns a nil listener. That is not an error, because the operator did not choose the address.
func (a *Agent) listenTCP(address, defaultAddress string, setting tcp.Setting) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	if a.o.InProcess != nil {
		return a.o.InProcess.Listen(address), nil
	}
	l, err := tcp.Listen(address, setting)
	if errors.Is(err, tcp.ErrInUse) && address == defaultAddress {
		warning := fmt.Sprintf("this agent runs without %s: %s is in use; give this agent a different %s", setting.Without, address, setting.Name)
		a.log.Warn(warning)
		a.reporter.AddAddressWarning(warning)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// serve starts answering requests on both sockets and on the dashboard, and starts the relay.
func (a *Agent) serve() {
	// Start the dashboard before the admin socket, which returns links to it.
	if a.servers.dashboardListener != nil {
		a.servers.dashboard = dashboard.Start(a.servers.dashboardListener, dashboard.Options{
			Address: a.node.Settings().Listen.DashboardHTTP, Settings: a.node, Overviews: a.reporter.Overviews, Admin: a.servers.admin, Logger: a.log.Named("dashboard"),
			Queues: a.services(), Workers: a.node.Book,
		})
		a.node.Go(func() { a.reporter.Overviews.Remember(a.node.Life) })
		a.log.Info("the dashboard is listening", "url", a.servers.dashboard.URL())
	}
	// Update the probes first, so that an agent that has answered a request is never reported as starting. The sockets
	// are already bound, so early callers only wait.
	close(a.servers.serving)
	a.servers.app.Start()
	a.servers.admin.Start()
	if a.relay != nil {
		a.relay.Start()
	}
	state := "ready"
	if a.o.CallerLogsReady {
		state = "listening"
	}
	a.log.Info(state, "agent", a.node.Settings().Agent.ID, "version", a.o.Version, "socket", a.node.Settings().Listen.Socket)
}

// Ready returns nil if the agent is ready to serve apps, and otherwise an error with the reason. /readyz reports this
// result. Ready looks at the socket files, but never waits for NATS.
func (a *Agent) Ready() error {
	switch {
	case !node.IsClosed(a.servers.serving):
		return errors.New("the agent is starting")
	case a.node.Draining():
		return errors.New("the agent is draining before it shuts down, and delivers no more jobs")
	}
	if err := cmp.Or(a.servers.app.CheckFile(), a.servers.admin.CheckFile()); err != nil {
		return err
	}
	switch {
	case !a.node.Settings().Readiness.Broker: // does not change while the agent runs
		return nil
	case !a.node.Client.Connected():
		if failed, _ := a.node.Client.StorageProblems(""); failed != "" { // an embedded server waits for its disk
			return errors.New(failed)
		}
		return errors.New("NATS cannot be reached (set readiness.broker: false to report ready even without NATS)")
	case !node.IsClosed(a.reconciler.Ready()):
		return cmp.Or(a.reconciler.SyncProblem(), errors.New("the queues are not set up in NATS yet; see the warnings in fairlead status"))
	}
	return a.node.Client.Bucket().Blind()
}

// DashboardURL returns the dashboard's URL for a browser, or "" if there is no dashboard. Call it only
// after Start has returned.
func (a *Agent) DashboardURL() string {
	if a.servers.dashboard == nil {
		return ""
	}
	return a.servers.dashboard.URL()
}

func (s *servers) stopDashboard(ctx context.Context) error {
	switch {
	case s.dashboard != nil:
		return s.dashboard.Stop(ctx)
	case s.dashboardListener != nil:
		return s.dashboardListener.Close()
	}
	return nil
}

func (s *servers) stopSockets(ctx context.Context) (errs []error) {
	for _, server := range []*socket.Server{s.app, s.admin} {
		if server != nil {
			errs = append(errs, server.Stop(ctx))
		}
	}
	return errs
}

func (s *servers) stopProbes(ctx context.Context) error {
	if s.probes == nil {
		return nil
	}
	return s.probes.Stop(ctx)
}
