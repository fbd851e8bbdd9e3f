package harness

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

// A Link is a TCP proxy that stands for the network between an agent and a server, or between two servers. It can delay
// traffic, silently block it in either direction, and refuse connections.
type Link struct {
	t       *testing.T
	URL     string
	target  string
	listen  net.Listener
	virtual bool

	mu      sync.Mutex
	state   LinkState
	changed chan struct{} // closed when state changes
	conns   map[net.Conn]bool
	closed  bool
}

// LinkState describes the faults of a Link. The zero value is a healthy network.
type LinkState struct {
	// ToServer and ToAgent block the traffic in that direction.
	ToServer, ToAgent bool
	// Refused makes the link close new connections.
	Refused bool
	// Delay is added to all traffic, in each direction.
	Delay time.Duration
}

// Link starts a proxy to the server. Agents connect to its URL.
func (s *NATSServer) Link(t *testing.T) *Link { return NewLink(t, s.URL[len("nats://"):]) }

// NewLink starts a proxy to the TCP address target. It is closed when the test ends.
func NewLink(t *testing.T, target string) *Link {
	t.Helper()
	listen, address := listenOnLoopback(t)
	l := &Link{
		t: t, URL: "nats://" + address, target: target, listen: listen, virtual: IsVirtual(),
		changed: make(chan struct{}), conns: map[net.Conn]bool{},
	}
	go l.accept()
	t.Cleanup(func() {
		_ = listen.Close()
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
		l.Change(LinkState{})
		l.BreakAll()
	})
	return l
}

// Set changes the link's faults, and logs any fault for integration/faults. Blocked data is delivered once the link is
// healthy again, as TCP would retransmit it.
func (l *Link) Set(s LinkState) {
	if s != (LinkState{}) {
		LogFault(l.t, "network", fmt.Sprintf("cut: %+v", s))
	}
	l.Change(s)
}

// Change is like Set, but logs no fault.
func (l *Link) Change(s LinkState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = s
	close(l.changed)
	l.changed = make(chan struct{})
}

// Reset closes all current connections, and logs that as a fault.
func (l *Link) Reset() {
	LogFault(l.t, "network", "reset")
	l.BreakAll()
}

// BreakAll is like Reset, but logs no fault.
func (l *Link) BreakAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		_ = c.Close()
	}
}

func (l *Link) accept() {
	for {
		agent, err := l.listen.Accept()
		if err != nil {
			return
		}
		l.mu.Lock()
		refused := l.state.Refused
		l.mu.Unlock()
		if refused {
			_ = agent.Close()
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		server, err := Dial(ctx, "tcp", l.target)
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
		go l.pipe(agent, server, greeting, func(s LinkState) bool { return s.ToServer })
		go l.pipe(server, agent, greeting, func(s LinkState) bool { return s.ToAgent })
	}
}

// A packet is what a link has read at once.
type packet struct {
	data    []byte
	arrives time.Time
}

// pipe passes on what comes, unless it is held up. Several packets can be in transit, so a delay does not limit the throughput.
// Nothing is delayed while greeting is true.
func (l *Link) pipe(from, to net.Conn, greeting *atomic.Bool, held func(LinkState) bool) {
	transit := make(chan packet, 64)
	go l.deliver(transit, from, to)
	defer close(transit)
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		for l.waitIfBlocked(held) {
		}
		p := packet{data: bytes.Clone(buffer[:n]), arrives: time.Now().Add(l.delay())}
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
func (l *Link) deliver(transit <-chan packet, from, to net.Conn) {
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

func (l *Link) delay() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Delay
}

// waitIfBlocked waits for the next change of state if held reports that traffic is blocked. It returns true if it
// waited, and the caller must then check again.
func (l *Link) waitIfBlocked(held func(LinkState) bool) bool {
	l.mu.Lock()
	wait, changed := held(l.state) && !l.closed, l.changed
	l.mu.Unlock()
	if wait {
		<-changed
	}
	return wait
}
