package memnet

import (
	"net"
	"sync"
	"syscall"
)

// SocketBuffer is the approximate number of bytes that Linux buffers in each direction of a Unix socket.
const SocketBuffer = 208 << 10

// Listener is an in-memory net.Listener, to which clients connect with its Dial method. It is safe for concurrent use.
type Listener struct {
	buffer int

	mu      sync.Mutex
	changed sync.Cond
	backlog []net.Conn
	closed  bool
}

// Listen returns a listener whose connections hold up to buffer bytes in each direction.
func Listen(buffer int) *Listener {
	l := &Listener{buffer: buffer}
	l.changed.L = &l.mu
	return l
}

// Dial connects to the listener. It does not wait for Accept.
func (l *Listener) Dial() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, ErrRefused
	}
	client, server := Pipe(l.buffer)
	l.backlog = append(l.backlog, server)
	l.changed.Signal()
	return client, nil
}

// ErrRefused is returned by Dial if nothing is listening. It wraps ECONNREFUSED.
var ErrRefused = opError("dial", syscall.ECONNREFUSED)

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, opError("accept", net.ErrClosed)
		}
		l.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// Close implements net.Listener. It also closes the connections that were not accepted.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.backlog {
		c.Close()
	}
	l.backlog, l.closed = nil, true
	l.changed.Broadcast()
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return address{} }
