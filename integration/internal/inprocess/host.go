package inprocess

import (
	"io"
	"net"
	"net/url"
	"sync"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/memnet"
)

// host connects an agent to the in-memory network, as an implementation of agent.InProcess. It tracks the agent's
// listeners and connections, so that it can close them all, as the kernel does for a killed process.
type host struct {
	network *memnet.Network
	servers config.URLs

	mu           sync.Mutex
	open         []io.Closer
	disconnected bool
}

func newHost(network *memnet.Network, servers config.URLs) *host {
	return &host{network: network, servers: servers}
}

// InProcessConn connects to the first configured NATS server that accepts the connection.
func (h *host) InProcessConn() (net.Conn, error) {
	for _, server := range h.servers {
		u, err := url.Parse(server)
		if err != nil {
			return nil, err
		}
		if c, err := h.track(func() (net.Conn, error) { return h.network.Dial(u.Host) }); err == nil {
			return c, nil
		}
	}
	return nil, memnet.ErrRefused
}

// track opens a connection with the connect callback, and remembers it so that disconnect can close it. It returns an
// error if the host is already disconnected.
func (h *host) track(connect func() (net.Conn, error)) (net.Conn, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.disconnected {
		return nil, memnet.ErrRefused
	}
	c, err := connect()
	if err == nil {
		h.open = append(h.open, c)
	}
	return c, err
}

// Listen returns a listener for the address in the in-memory network. If the host is disconnected, the listener is
// already closed.
func (h *host) Listen(address string) net.Listener {
	l := memnet.Listen(memnet.SocketBuffer)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.disconnected {
		// Do not register the address, because a restarted agent might be using it.
		_ = l.Close()
		return l
	}
	h.open = append(h.open, l)
	h.network.Handle(address, l.Dial)
	return listener{Listener: l, host: h}
}

// disconnect closes every listener and connection, and refuses new ones.
func (h *host) disconnect() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disconnected = true
	// Close the connections to NATS first. Otherwise the agent could see its apps disconnect, and still return their
	// jobs to the queue.
	for _, c := range h.open {
		if _, accepted := c.(acceptedConn); !accepted {
			c.Close()
		}
	}
	for _, c := range h.open {
		c.Close()
	}
	h.open = nil
}

// listener registers each accepted connection with its host, so that the host can close the connection when the agent
// is killed.
type listener struct {
	net.Listener
	host *host
}

// acceptedConn marks a connection from an app, to distinguish it from the agent's connections to NATS.
type acceptedConn struct{ net.Conn }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if _, err := l.host.track(func() (net.Conn, error) { return acceptedConn{c}, nil }); err != nil {
		c.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}
