package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/fairlead/fairlead/agent/dashboard"
	"github.com/fairlead/fairlead/agent/internal/service/status/probes"
	"github.com/fairlead/fairlead/agent/socket"
	"github.com/fairlead/fairlead/agent/tcp"
	"github.com/fairlead/fairlead/config"
)

// listen takes the socket files and the addresses of probes and dashboard, so that a second agent with the same file is refused before it does anything else.
// On the sockets nothing is answered before serve.
func (a *Agent) listen() (err error) {
	l := a.settings().Listen
	app, err := a.openSocket(l.Socket, l.Mode)
	if err != nil {
		return fmt.Errorf("the app socket cannot be opened: %w", err)
	}
	o := socket.Options{Agent: engine{a}, Topics: engine{a}, Payloads: engine{a}, Tenants: engine{a}, Book: a.book, Draining: a.drainBegan, Face: socket.App, Logger: a.log.Named("socket")}
	o.Schedules = engine{a}
	o.Events = engine{a}
	o.DeadLetters = engine{a}
	o.Allow = socket.AllowList{UIDs: l.AllowUIDs, GIDs: l.AllowGIDs}
	o.Publishers = socket.AllowList{UIDs: l.PublishUIDs, GIDs: l.PublishGIDs}
	o.MaxStored = func() int64 { return a.client.MaxPayload() } // there is a client by the time the socket serves
	o.SharesSyncs = func(queue string) bool { return a.client.SharesSyncs(queue) }
	if a.o.CreateQueues {
		o.Create = a.createQueue
	}
	a.app = socket.New(app, o)
	admin, err := a.openSocket(l.AdminSocket, 0o600)
	if err != nil {
		return fmt.Errorf("the admin socket cannot be opened: %w", err)
	}
	o.Face, o.Logger, o.Allow = socket.Admin, a.log.Named("admin"), socket.AllowList{}
	a.admin = socket.New(admin, o)
	probe, err := a.open(l.ProbesHTTP, config.DefaultProbesHTTP, tcp.Setting{Name: "listen.probes_http", Without: "/livez, /readyz and /metrics"})
	if err != nil {
		return err
	}
	if probe != nil { // answered from now on: an agent that waits for NATS at its start is alive, and not ready
		a.probes = tcp.Serve(probe, probes.Handler(a.serving, a.Ready, a.numbers.Handler()), probes.Bounds, a.log.Named("probes"), "the server for probes and metrics has stopped")
	}
	a.dashboardListener, err = a.open(l.DashboardHTTP, config.DefaultDashboardHTTP, tcp.Setting{Name: "listen.dashboard_http", Without: "the dashboard"})
	return err
}

func (a *Agent) openSocket(path string, mode fs.FileMode) (*socket.Listener, error) {
	if a.o.InProcess != nil {
		return socket.Adopt(a.o.InProcess.Listen(path), path), nil
	}
	return socket.Listen(path, mode)
}

// open opens the address of a setting; the listener is nil without one. Nobody asked for a default address: when another process has that, such
// as the first of several agents on a host, the agent does without, and warns.
func (a *Agent) open(address, preset string, of tcp.Setting) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	if a.o.InProcess != nil {
		return a.o.InProcess.Listen(address), nil
	}
	l, err := tcp.Listen(address, of)
	if errors.Is(err, tcp.ErrInUse) && address == preset {
		warning := fmt.Sprintf("this agent runs without %s: %s is in use; give this agent a different %s", of.Without, address, of.Name)
		a.log.Warn(warning)
		a.addressWarnings = append(a.addressWarnings, warning)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// serve begins to answer on both sockets, and on the dashboard.
func (a *Agent) serve() {
	if a.dashboardListener != nil { // before the admin socket, which gives out links to it
		a.dashboard = dashboard.Start(a.dashboardListener, dashboard.Options{
			Address: a.settings().Listen.DashboardHTTP, Overviews: a.overviews, Admin: a.admin, Logger: a.log.Named("dashboard"),
			Tenants: a.overviews, Profiles: engine{a}, Jobs: engine{a}, Schedules: engine{a},
		})
		a.loops.Go(func() { a.overviews.Remember(a.background) })
		a.log.Info("the dashboard is listening", "url", a.dashboard.URL())
	}
	close(a.serving) // first, so that the probes agree with any answer; the sockets are bound, and callers wait
	a.app.Start()
	a.admin.Start()
	state := "ready"
	if a.o.CallerLogsReady {
		state = "listening"
	}
	a.log.Info(state, "agent", a.settings().Agent.ID, "version", a.o.Version, "socket", a.settings().Listen.Socket)
}

// Ready returns nil if the agent is ready, by the rule of /readyz, and otherwise the reason. It does not block.
func (a *Agent) Ready() error {
	switch {
	case !closed(a.serving):
		return errors.New("the agent is starting")
	case closed(a.drainBegan):
		return errors.New("the agent is draining before it shuts down, and delivers no more jobs")
	case !a.settings().Readiness.Broker: // does not change while the agent runs
		return nil
	case !a.client.Connected():
		return errors.New("NATS cannot be reached (set readiness.broker: false to report ready even without NATS)")
	case !closed(a.defs.ready):
		return errors.New("the queues are not set up in NATS yet; see the warnings in fairlead status")
	}
	return a.client.Bucket().Blind()
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
