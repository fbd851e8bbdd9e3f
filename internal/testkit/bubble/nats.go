package bubble

import (
	"io"
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/memnet"
)

// NATS is an in-process JetStream server for tests, which listens on no port. It keeps its store across a restart, and
// also works outside a bubble. Only the test's goroutine may stop or start it.
//
// Neither its fields nor its methods name a type of the server. Otherwise each package that uses it would compile the server's
// generic types again. [OptionsOf] and [ServerOf] return them to the few tests that need them.
type NATS struct {
	t       testing.TB
	options any                           // *server.Options
	current atomic.Value                  // *server.Server; nil while it is stopped
	thawed  atomic.Pointer[chan struct{}] // closed by Thaw; nil unless frozen
}

// StartNATS starts a server, and stops it when the test ends.
func StartNATS(t testing.TB) *NATS {
	t.Helper()
	return StartNATSWith(t)
}

// StartNATSWith is like [StartNATS]. Each function in change can modify the server's options before the start.
func StartNATSWith(t testing.TB, change ...func(*server.Options)) *NATS {
	t.Helper()
	options := &server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true}
	for _, f := range change {
		f(options)
	}
	n := &NATS{t: t, options: options}
	n.Start()
	t.Cleanup(n.Stop)
	return n
}

// OptionsOf returns the options that the next Start uses. The caller may change them.
func OptionsOf(n *NATS) *server.Options { return n.options.(*server.Options) }

// ServerOf returns the running server, or nil while it is stopped.
func ServerOf(n *NATS) *server.Server {
	s, _ := n.current.Load().(*server.Server)
	return s
}

// Start starts the server after Stop, and returns when it accepts connections.
func (n *NATS) Start() {
	n.t.Helper()
	s, err := server.NewServer(OptionsOf(n).Clone())
	if err != nil {
		n.t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(time.Minute) {
		n.t.Fatal("the NATS server did not start")
	}
	n.current.Store(s)
}

// Stop shuts the server down and waits for it. It can be called twice.
func (n *NATS) Stop() {
	n.Thaw()
	if s, _ := n.current.Swap((*server.Server)(nil)).(*server.Server); s != nil {
		s.Shutdown()
		s.WaitForShutdown()
	}
}

// Freeze blocks all traffic to and from the server until Thaw or Stop is called. The server's timers keep running.
//
// nats.go holds a mutex during its handshake, so a blocked handshake would stop the virtual clock for ever. A frozen
// server therefore refuses new connections, and does not block a connection at the virtual instant at which it was
// opened.
func (n *NATS) Freeze() { n.thawed.CompareAndSwap(nil, new(make(chan struct{}))) }

// Thaw ends a Freeze, and lets the blocked traffic through.
func (n *NATS) Thaw() {
	if thawed := n.thawed.Swap(nil); thawed != nil {
		close(*thawed)
	}
}

// InProcessConn implements nats.InProcessConnProvider. The connection is refused while the server is stopped or frozen.
func (n *NATS) InProcessConn() (net.Conn, error) {
	s := ServerOf(n)
	if s == nil || n.thawed.Load() != nil {
		return nil, memnet.ErrRefused
	}
	direct, err := s.InProcessConn()
	if err != nil {
		return nil, err
	}
	// The server's own pipe has no buffer, and nats.go writes while it holds a mutex. If the server paused its reads, the
	// goroutines behind that mutex would stop the clock, and the pause would never end.
	client, relay := memnet.Pipe(math.MaxInt)
	go n.forward(direct, relay)
	go n.forward(relay, direct)
	return client, nil
}

// forward copies src to dst until either connection ends. It then closes dst, so its peer reads EOF after the last
// byte.
func (n *NATS) forward(dst, src net.Conn) {
	if _, err := io.Copy(gate{dst, n, time.Now()}, src); err != nil {
		_, _ = io.Copy(io.Discard, src) // the opposite direction may still have bytes to deliver, and closes src afterwards
	}
	dst.Close()
}

// gate is a writer that blocks while the server is frozen.
type gate struct {
	to     io.Writer
	server *NATS
	opened time.Time
}

func (g gate) Write(p []byte) (int, error) {
	if thawed := g.server.thawed.Load(); thawed != nil && time.Now().After(g.opened) {
		<-*thawed
	}
	return g.to.Write(p)
}

// Connect returns a new client connection to the server, which is closed when the test ends.
func (n *NATS) Connect(options ...nats.Option) *nats.Conn {
	n.t.Helper()
	nc, err := nats.Connect("", append(options, nats.InProcessServer(n))...)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(nc.Close)
	return nc
}
