package embedded

import (
	"net"
	"sync"
)

// InProcessConn implements nats.InProcessConnProvider: it connects nats.go to the server without a socket. The server's own
// in-process connection is a rendezvous: each write waits for the other side to read it, with nats.go's lock held, so that
// client and server work in turns. Here a write is put down and taken along with the next ones.
func (s *Server) InProcessConn() (net.Conn, error) {
	conn, err := s.ns.InProcessConn()
	if err != nil {
		return nil, err
	}
	c := &bufferedConn{Conn: conn}
	c.changed.L = &c.mu
	go c.writeLoop()
	return c, nil
}

// maxBuffered is how many bytes may be put down before a write waits.
const maxBuffered = 4 << 20

// bufferedConn is a connection whose writes do not wait for its reader. Its pump ends when the connection is closed.
type bufferedConn struct {
	net.Conn

	mu      sync.Mutex
	changed sync.Cond
	data    []byte // written, and not taken by the pump
	err     error  // why nothing more can be written
}

// Write implements net.Conn. A later Write returns the error of one that could not be delivered.
func (c *bufferedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && len(c.data) > 0 && len(c.data)+len(p) > maxBuffered {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.data = append(c.data, p...)
	c.changed.Broadcast()
	return len(p), nil
}

// Close implements net.Conn.
func (c *bufferedConn) Close() error {
	c.fail(net.ErrClosed)
	return c.Conn.Close()
}

func (c *bufferedConn) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	c.changed.Broadcast()
}

// writeLoop writes the buffered bytes to the connection, all of them at a time.
func (c *bufferedConn) writeLoop() {
	var taken []byte
	for {
		c.mu.Lock()
		for len(c.data) == 0 && c.err == nil {
			c.changed.Wait()
		}
		if c.err != nil {
			c.mu.Unlock()
			return
		}
		taken, c.data = c.data, taken[:0]
		c.changed.Broadcast()
		c.mu.Unlock()
		if _, err := c.Conn.Write(taken); err != nil {
			c.fail(err)
		}
		if cap(taken) > maxBuffered {
			taken = nil
		}
	}
}
