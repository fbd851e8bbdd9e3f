package embedded

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
)

var errNotRunning = errors.New("the embedded NATS server is not running")

// InProcessConn returns an in-memory connection to the server that buffers its writes. It implements
// nats.InProcessConnProvider.
//
// The server's own in-process connection is not used directly, because it has no buffer. Each write would wait for the
// server to read it while nats.go holds its lock, so the client and the server could never work at the same time.
func (s *Server) InProcessConn() (net.Conn, error) {
	ns := s.running.Load()
	if ns == nil || s.stuck.Err() != nil {
		return nil, cmp.Or(s.Failure(), errNotRunning)
	}
	conn, err := ns.InProcessConn()
	if err != nil {
		return nil, err
	}
	c := &bufferedConn{Conn: conn}
	c.changed.L = &c.mu
	// A stuck server may never read again, and nats.go would then hold its lock in a blocked write.
	forget := context.AfterFunc(s.stuck, func() { _ = c.Close() })
	go func() {
		defer forget()
		c.writeLoop()
	}()
	return c, nil
}

// maxBuffered is how many bytes may be buffered before a write blocks. An empty buffer accepts a write of any size.
const maxBuffered = 4 << 20

// bufferedConn is a connection that buffers writes, so that they do not wait for the reader. A goroutine flushes the
// buffer, and exits when the connection is closed.
type bufferedConn struct {
	net.Conn

	mu      sync.Mutex
	changed sync.Cond
	data    []byte // the bytes that writeLoop has not yet taken
	err     error  // why nothing more can be written
}

// Write implements net.Conn. It appends p to the buffer, and blocks only while the buffer is full. If the bytes cannot
// be delivered, a later Write returns the error.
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

// Close implements net.Conn. It discards any bytes that are still buffered.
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

// writeLoop flushes the buffer to the underlying connection, with one write for all buffered bytes. It returns when the
// connection fails or is closed.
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
