package integration

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A link is a network between one agent and the server, or from one server of a cluster to another: a proxy that can lose what goes one way, or both, without
// telling anybody, and refuse connections.
type link struct {
	t       *testing.T
	url     string
	target  string
	listen  net.Listener
	virtual bool

	mu      sync.Mutex
	state   linkState
	changed chan struct{} // closed when state changes
	conns   map[net.Conn]bool
	closed  bool
}

type linkState struct {
	toServer, toAgent bool          // what goes there is held up
	refused           bool          // no new connections
	delay             time.Duration // of everything that passes, each way
}

// link opens a network to the server.
func (s *natsServer) link(t *testing.T) *link { return newLink(t, s.url[len("nats://"):]) }

// newLink opens a network to an address.
func newLink(t *testing.T, target string) *link {
	t.Helper()
	listen, address := listenOnLoopback(t)
	l := &link{
		t: t, url: "nats://" + address, target: target, listen: listen, virtual: isVirtual(),
		changed: make(chan struct{}), conns: map[net.Conn]bool{},
	}
	go l.accept()
	t.Cleanup(func() {
		_ = listen.Close()
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
		l.change(linkState{})
		l.breakAll()
	})
	return l
}

// set changes what is lost. What was held up goes on when it is healed, as TCP would repeat it.
func (l *link) set(s linkState) {
	if s != (linkState{}) {
		injected(l.t, "network", fmt.Sprintf("cut: %+v", s))
	}
	l.change(s)
}

func (l *link) change(s linkState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = s
	close(l.changed)
	l.changed = make(chan struct{})
}

// reset breaks all connections.
func (l *link) reset() {
	injected(l.t, "network", "reset")
	l.breakAll()
}

func (l *link) breakAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		_ = c.Close()
	}
}

func (l *link) accept() {
	for {
		agent, err := l.listen.Accept()
		if err != nil {
			return
		}
		l.mu.Lock()
		refused := l.state.refused
		l.mu.Unlock()
		if refused {
			_ = agent.Close()
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		server, err := dial(ctx, "tcp", l.target)
		cancel()
		if err != nil {
			_ = agent.Close()
			continue
		}
		l.mu.Lock()
		if l.closed {
			_ = agent.Close()
			_ = server.Close()
		} else {
			l.conns[agent], l.conns[server] = true, true
		}
		l.mu.Unlock()
		// nats.go holds a mutex until the server has answered its first PING. Waiting for a mutex would stop a virtual clock.
		greeting := new(atomic.Bool)
		greeting.Store(l.virtual)
		go l.pipe(agent, server, greeting, func(s linkState) bool { return s.toServer })
		go l.pipe(server, agent, greeting, func(s linkState) bool { return s.toAgent })
	}
}

// A packet is what a link has read at once.
type packet struct {
	data    []byte
	arrives time.Time
}

// pipe passes on what comes, unless it is held up. Several packets can be in transit, so a delay does not limit the throughput.
// Nothing is delayed while greeting is true.
func (l *link) pipe(from, to net.Conn, greeting *atomic.Bool, held func(linkState) bool) {
	transit := make(chan packet, 64)
	go l.deliver(transit, from, to)
	defer close(transit)
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		for l.heldUp(held) {
		}
		p := packet{data: bytes.Clone(buffer[:n]), arrives: time.Now().Add(l.slowness())}
		if greeting.Load() {
			p.arrives = time.Time{}
			greeting.Store(!bytes.Contains(p.data, []byte("PONG\r\n")))
		}
		transit <- p
		if err != nil {
			return
		}
	}
}

// deliver writes each packet when its time has come. It closes both connections when either has ended.
func (l *link) deliver(transit <-chan packet, from, to net.Conn) {
	for p := range transit {
		time.Sleep(time.Until(p.arrives))
		if _, err := to.Write(p.data); err != nil {
			break
		}
	}
	_ = from.Close()
	_ = to.Close()
	l.mu.Lock()
	delete(l.conns, from)
	l.mu.Unlock()
	for range transit { // lets pipe return
	}
}

func (l *link) slowness() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.delay
}

// heldUp waits for a change while there is something in the way, and tells whether to look again.
func (l *link) heldUp(held func(linkState) bool) bool {
	l.mu.Lock()
	wait, changed := held(l.state) && !l.closed, l.changed
	l.mu.Unlock()
	if wait {
		<-changed
	}
	return wait
}
