package harness

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/inprocess"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// These belong to the running virtual test, and are nil outside one. No other test of the same suite runs beside a
// virtual one, so the harness can read them without a lock.
var (
	virtualNetwork  *memnet.Network // connects its agents, servers and apps
	virtualCommands *commandRelay
)

// Virtually runs f in virtual time. There, StartNATS and StartAgent start no process, and all connections are in
// memory. Commands work if they only talk to an agent. Clusters are not available. The test t must not be parallel.
func Virtually(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	VirtuallyFrom(t, bubble.Epoch, f)
}

// VirtuallyFrom is like Virtually, but the virtual time begins at start.
func VirtuallyFrom(t *testing.T, start time.Time, f func(t *testing.T)) {
	t.Helper()
	virtualCommands = startCommandRelay()
	defer func() {
		close(virtualCommands.commands)
		virtualNetwork, virtualCommands = nil, nil
	}()
	bubble.TestFrom(t, start, func(t *testing.T) {
		virtualNetwork = new(memnet.Network)
		f(t)
	})
}

// RunVirtually runs f in virtual time, as a subtest of t.
func RunVirtually(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Virtually(t, f) })
}

// VirtualUnlessFullSize runs f in virtual time, except at full size: make faults and make scale must test real
// processes.
func VirtualUnlessFullSize(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	if AtFullSize() {
		f(t)
		return
	}
	Virtually(t, f)
}

// IsVirtual reports whether the running test is in virtual time.
func IsVirtual() bool { return virtualNetwork != nil }

// needsRealTime fails a virtual test, whose clock would stand still while it waited for a process.
func needsRealTime(t *testing.T, what string) {
	t.Helper()
	if IsVirtual() {
		t.Fatalf("%s cannot run in virtual time", what)
	}
}

// Dial connects to a socket or a TCP address. In virtual time, it uses the in-memory network.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if IsVirtual() {
		return virtualNetwork.Dial(address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// DialSocket returns the DialContext of an HTTP transport that always connects to one socket.
func DialSocket(path string) func(ctx context.Context, _, _ string) (net.Conn, error) {
	return func(ctx context.Context, _, _ string) (net.Conn, error) { return Dial(ctx, "unix", path) }
}

// ClientOf returns the project's own client for a socket.
func ClientOf(path string) *client.Client {
	if IsVirtual() {
		return client.NewWithDialer(path, func(ctx context.Context) (net.Conn, error) { return Dial(ctx, "unix", path) })
	}
	return client.New(path)
}

// listenOnLoopback listens on a free port, and returns the address.
func listenOnLoopback(t *testing.T) (net.Listener, string) {
	t.Helper()
	if IsVirtual() {
		l, address := memnet.Listen(math.MaxInt), fmt.Sprint("127.0.0.1:", FreePort(t))
		virtualNetwork.Handle(address, l.Dial)
		return l, address
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l, l.Addr().String()
}

// virtualStop is a signal that stops a virtual agent for the given cause.
type virtualStop agent.StopCause

func (virtualStop) Signal()          {}
func (s virtualStop) String() string { return fmt.Sprint("a stop with the cause ", int(s)) }

// BeginStop begins to stop a virtual agent, as "fairlead run" does for the given cause.
func (a *Agent) BeginStop(cause agent.StopCause) {
	if err := a.send(virtualStop(cause)); err != nil {
		a.T.Fatal(err)
	}
}

// startVirtualAgent runs an agent in this process, behind the interface of a process.
func startVirtualAgent(t *testing.T, name, file string) *Process {
	t.Helper()
	exited, code := make(chan struct{}), 0
	p := &Process{t: t, Name: name, exited: exited, code: func() int { return code }, Stdout: new(output), Stderr: new(output)}
	a, err := inprocess.Start(virtualNetwork, file, p.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	killed := make(chan struct{}, 1)
	go func() {
		defer close(exited)
		select {
		case <-killed:
			code = -1
		case <-a.Done():
			if err := a.Err(); err != nil {
				fmt.Fprintln(p.Stderr, err)
				code = 1
			}
		}
	}()
	p.send = func(s os.Signal) error {
		if stop, ok := s.(virtualStop); ok {
			a.Terminate(agent.StopCause(stop))
			return nil
		}
		switch s {
		case syscall.SIGTERM:
			a.Terminate(agent.StopOrRestart)
		case syscall.SIGHUP:
			a.Reload()
		case syscall.SIGKILL:
			if err := a.Kill(); err != nil {
				return err
			}
			killed <- struct{}{}
		default:
			return errors.New("a virtual agent does not take this signal")
		}
		return nil
	}
	t.Cleanup(func() {
		a.Abort()
		<-a.Done()
		if t.Failed() {
			t.Logf("%s:\n%s", name, Tail(p.Stderr.String()))
		}
	})
	return p
}

// launchVirtually runs the server in this process. SIGSTOP holds its connections, but not its timers. It cannot be killed.
func (s *NATSServer) launchVirtually() {
	s.T.Helper()
	if s.virtual == nil {
		s.virtual = bubble.StartNATSWith(s.T, func(o *server.Options) { configureVirtually(s, o) })
		virtualNetwork.Handle(fmt.Sprint("127.0.0.1:", s.Port), s.virtual.InProcessConn)
	} else {
		configureVirtually(s, bubble.OptionsOf(s.virtual))
		s.virtual.Start()
	}
	exited := make(chan struct{})
	p := &Process{t: s.T, Name: "nats-server", exited: exited, code: func() int { return 0 }, Stdout: new(output), Stderr: new(output)}
	p.send = func(signal os.Signal) error {
		switch signal {
		case syscall.SIGSTOP:
			s.virtual.Freeze()
		case syscall.SIGCONT:
			s.virtual.Thaw()
		case syscall.SIGTERM:
			s.virtual.Stop()
			close(exited)
		default:
			return errors.New("a virtual server does not take this signal")
		}
		return nil
	}
	s.Process = p
}

// configureVirtually applies the server's folder and configuration file. It is no method, for the reason that [bubble.NATS] gives.
func configureVirtually(s *NATSServer, o *server.Options) {
	s.T.Helper()
	*o = server.Options{}
	switch {
	case len(s.Flags) == 2 && s.Flags[0] == "-c":
		if err := o.ProcessConfigFile(s.Flags[1]); err != nil {
			s.T.Fatal(err)
		}
	case len(s.Flags) > 0:
		needsRealTime(s.T, "a server with flags")
	}
	if s.Binary != "" || s.Env != nil || o.Cluster.Port != 0 || o.LeafNode.Port != 0 || len(o.LeafNode.Remotes) > 0 {
		needsRealTime(s.T, "a cluster, a leaf node or another build of the server")
	}
	o.JetStream, o.StoreDir, o.DontListen, o.NoSigs, o.NoLog = true, s.Dir, true, true, true
}
