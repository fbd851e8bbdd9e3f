package bucket

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testTimeout is how long a test waits for what must happen; nothing in a passing test takes nearly as long.
const testTimeout = 20 * time.Second

// testServer is a server that can be stopped, and started again with its store.
type testServer struct {
	t     *testing.T
	s     *bubble.NATS
	wires []*wire.Wire // that must notice a stop
}

func newTestServer(t *testing.T) *testServer {
	t.Helper()
	return &testServer{t: t, s: bubble.StartNATS(t)}
}

func (h *testServer) start() { h.s.Start() }

func (h *testServer) stop() {
	h.s.Stop()
	for _, w := range h.wires { // else "connected" may still speak of the time before
		waitUntil(h.t, "the agents have noticed", func() bool { return !w.Connected() })
	}
}

// rig is one agent's side of the bucket.
type rig struct {
	*Bucket
	t    *testing.T
	h    *testServer
	wire *wire.Wire
}

// rig makes the bucket if need be, and mirrors it.
func (h *testServer) rig() *rig {
	h.t.Helper()
	r := &rig{t: h.t, h: h}
	ready := make(chan struct{})
	nc, err := nats.Connect("", nats.InProcessServer(h.s), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.ReconnectBufSize(-1),
		nats.DisconnectErrHandler(func(*nats.Conn, error) { <-ready; r.wire.Disconnected(); r.Connection(false) }),
		nats.ReconnectHandler(func(*nats.Conn) { <-ready; r.Connection(true) }))
	if err != nil {
		h.t.Fatal(err)
	}
	if r.wire, err = wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} }); err != nil {
		h.t.Fatal(err)
	}
	h.wires = append(h.wires, r.wire)
	r.Bucket = New(r.wire, "fairlead", hclog.NewNullLogger())
	close(ready)
	h.t.Cleanup(func() {
		r.Stop()
		r.wire.Close()
		nc.Close()
	})
	if err := r.Ensure(testContext(h.t), 1); err != nil {
		h.t.Fatal(err)
	}
	r.Start()
	wait(h.t, r.Loaded(), "the bucket's first snapshot")
	return r
}

func newRig(t *testing.T) *rig { t.Helper(); return newTestServer(t).rig() }

// another is a second agent on the same server.
func (r *rig) another() *rig { r.t.Helper(); return r.h.rig() }

// Ensure makes the bucket.
func (r *rig) Ensure(ctx context.Context, replicas int) error {
	return streams.New(r.wire, names.New("fl", r.name), r.log).EnsureBucket(ctx, config.Coordination{Replicas: replicas})
}

// Sync returns when the mirror has everything that was written before.
func (r *rig) Sync(ctx context.Context) error {
	_, err := r.Put(ctx, "sync", nil)
	return err
}

// reconnected waits until the agent has noticed that the server is there again.
func (r *rig) reconnected() {
	r.t.Helper()
	waitUntil(r.t, "the agent is connected", r.wire.Connected)
}

// testContext is a context that ends after testTimeout.
func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// wait returns what comes out of ch.
func wait[T any](t testing.TB, ch <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(testTimeout):
		t.Fatalf("waited in vain for %s", what)
		panic("unreachable")
	}
}

// waitUntil asks again and again, for what nobody announces.
func waitUntil(t testing.TB, what string, ok func() bool) {
	t.Helper()
	bubble.Until(t, testTimeout, what, ok)
}
