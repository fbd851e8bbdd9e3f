package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/fairlead/fairlead/agent/dashboard"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/agent/internal/service/status/probes"
	"github.com/fairlead/fairlead/agent/socket"
	"github.com/fairlead/fairlead/agent/tcp"
	"github.com/fairlead/fairlead/config"
)

// servers are the sockets and TCP servers of an agent. Each is nil until Start has opened it.
type servers struct {
	app, admin        *socket.Server
	probes            *tcp.Server       // nil without an address for it
	dashboardListener net.Listener      // nil without an address for it
	dashboard         *dashboard.Server // nil until serve
	serving           chan struct{}     // closed when the sockets answer
}

// listen takes the socket files and the addresses of probes and dashboard, so that a second agent with the same file is refused before it does anything else.
// On the sockets nothing is answered before serve.
func (a *Agent) listen() (err error) {
	l := a.node.Settings().Listen
	app, err := a.openSocket(l.Socket, l.Mode)
	if err != nil {
		return fmt.Errorf("the app socket cannot be opened: %w", err)
	}
	o := socket.Options{
		Agent: a.services(), Topics: a.emitter, Events: a.emitter, Schedules: a.scheduler, Payloads: a.admin, Tenants: a.admin, DeadLetters: a.admin,
		Book: a.node.Book, Draining: a.node.DrainBegan(), Face: socket.App, Logger: a.log.Named("socket"),
	}
	o.Allow = socket.AllowList{UIDs: l.AllowUIDs, GIDs: l.AllowGIDs}
	o.Publishers = socket.AllowList{UIDs: l.PublishUIDs, GIDs: l.PublishGIDs}
	o.MaxStored = func() int64 { return a.node.Client.MaxPayload() } // there is a client by the time the socket serves
	o.SharesSyncs = func(queue string) bool { return a.node.Client.SharesSyncs(queue) }
	if a.o.CreateQueues {
		o.Create = a.createQueue
	}
	a.servers.app = socket.New(app, o)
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
	if probe != nil { // answered from now on: an agent that waits for NATS at its start is alive, and not ready
		a.servers.probes = tcp.Serve(probe, probes.Handler(a.servers.serving, a.Ready, a.metrics.Handler()), probes.Bounds, a.log.Named("probes"), "the server for probes and metrics has stopped")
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

// listenTCP opens the address of a setting; the listener is nil without one. Nobody asked for a default address: when another process has that, such
// as the first of several agents on a host, the agent does without, and warns.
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

// serve begins to answer on both sockets, and on the dashboard.
func (a *Agent) serve() {
	if a.servers.dashboardListener != nil { // before the admin socket, which gives out links to it
		a.servers.dashboard = dashboard.Start(a.servers.dashboardListener, dashboard.Options{
			Address: a.node.Settings().Listen.DashboardHTTP, Overviews: a.reporter.Overviews, Admin: a.servers.admin, Logger: a.log.Named("dashboard"),
			Tenants: a.reporter.Overviews, Profiles: a.services(), Jobs: a.services(), Schedules: a.scheduler,
		})
		a.node.Go(func() { a.reporter.Overviews.Remember(a.node.Life) })
		a.log.Info("the dashboard is listening", "url", a.servers.dashboard.URL())
	}
	close(a.servers.serving) // first, so that the probes agree with any answer; the sockets are bound, and callers wait
	a.servers.app.Start()
	a.servers.admin.Start()
	state := "ready"
	if a.o.CallerLogsReady {
		state = "listening"
	}
	a.log.Info(state, "agent", a.node.Settings().Agent.ID, "version", a.o.Version, "socket", a.node.Settings().Listen.Socket)
}

// Ready returns nil if the agent is ready, by the rule of /readyz, and otherwise the reason. It does not block.
func (a *Agent) Ready() error {
	switch {
	case !node.IsClosed(a.servers.serving):
		return errors.New("the agent is starting")
	case a.node.Draining():
		return errors.New("the agent is draining before it shuts down, and delivers no more jobs")
	case !a.node.Settings().Readiness.Broker: // does not change while the agent runs
		return nil
	case !a.node.Client.Connected():
		return errors.New("NATS cannot be reached (set readiness.broker: false to report ready even without NATS)")
	case !node.IsClosed(a.reconciler.Ready()):
		return errors.New("the queues are not set up in NATS yet; see the warnings in fairlead status")
	}
	return a.node.Client.Bucket().Blind()
}

// DashboardURL is what to open in a browser on this host, once Start has returned; "" when there is no dashboard.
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
