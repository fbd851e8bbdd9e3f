package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// Pipe returns the two ends of a connection that buffers up to size bytes in each direction.
func Pipe(size int) (net.Conn, net.Conn) {
	a, b := newStream(size), newStream(size)
	return &conn{in: a, out: b}, &conn{in: b, out: a}
}

// stream is one direction of a connection.
type stream struct {
	size int

	mu             sync.Mutex
	changed        sync.Cond
	buffer         bytes.Buffer
	reader, writer side
}

// side is the state of a stream's reader or writer.
type side struct {
	closed   bool
	deadline time.Time
	timer    *time.Timer // wakes the blocked calls at the deadline
}

func newStream(size int) *stream {
	s := &stream{size: size}
	s.changed.L = &s.mu
	return s
}

// err returns why the side may not read or write now, or nil.
func (e *side) err() error {
	switch {
	case e.closed:
		return net.ErrClosed
	case !e.deadline.IsZero() && !time.Now().Before(e.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch err := s.reader.err(); {
		case err != nil:
			return 0, opError("read", err)
		case s.buffer.Len() > 0 || len(p) == 0:
			s.changed.Broadcast()
			return s.buffer.Read(p)
		case s.writer.closed:
			return 0, io.EOF
		}
		s.changed.Wait()
	}
}

func (s *stream) write(p []byte) (written int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := s.writer.err(); err != nil {
			return written, opError("write", err)
		}
		if s.reader.closed {
			return written, opError("write", syscall.EPIPE)
		}
		if n := min(len(p)-written, s.size-s.buffer.Len()); n > 0 {
			s.buffer.Write(p[written : written+n])
			written += n
			s.changed.Broadcast()
		}
		if written == len(p) {
			return written, nil
		}
		s.changed.Wait()
	}
}

func (s *stream) setDeadline(e *side, t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.timer != nil {
		e.timer.Stop()
	}
	e.deadline, e.timer = t, nil
	switch wait := time.Until(t); {
	case t.IsZero():
	case wait > 0:
		e.timer = time.AfterFunc(wait, s.wake)
	default:
		s.changed.Broadcast()
	}
}

func (s *stream) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
}

func (s *stream) close(e *side) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.closed = true
	if e.timer != nil {
		e.timer.Stop()
	}
	s.changed.Broadcast()
}

// conn is one end of a connection.
type conn struct{ in, out *stream }

func (c *conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }
func (c *conn) LocalAddr() net.Addr         { return address{} }
func (c *conn) RemoteAddr() net.Addr        { return address{} }

func (c *conn) Close() error {
	c.in.close(&c.in.reader)
	return c.CloseWrite()
}

// CloseWrite ends the outgoing direction, as it does on a socket.
func (c *conn) CloseWrite() error {
	c.out.close(&c.out.writer)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

type address struct{}

func (address) Network() string { return "memory" }
func (address) String() string  { return "memory" }

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "memory", Err: err} }
