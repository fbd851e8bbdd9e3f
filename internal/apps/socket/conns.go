package socket

import (
	"net"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
)

const (
	// writeChunk is the most bytes of a response that are written under one write deadline.
	writeChunk = 256 << 10
	// maxRefusals limits how many connections beyond the limit stay open at a time to send their first request. A further one
	// waits for up to admissionPatience, and is then closed without a response.
	maxRefusals       = 64
	admissionPatience = time.Second
	admissionPoll     = time.Millisecond
)

// connKey is the context key under which a request's *conn is stored.
type connKey struct{}

// conn is a client connection. It sets a deadline for each write, and it can own a session that ends when the
// connection closes.
type conn struct {
	net.Conn
	server  *Server
	peer    peer
	refusal *api.Error // if not nil, the response to every request

	// isReader is true while the connection is in Server.readers. Only the connection's own requests access it.
	isReader bool

	// Guarded by Server.mu.
	idle     time.Time // when it became idle; zero during a request
	session  *delivery.Session
	unused   bool // it counts in Server.unused
	unplaced bool // it counts in Server.unplaced
}

// Write sends p in chunks, and sets a new deadline for each chunk. The write timeout therefore limits each chunk and
// not the whole write, so Write fails if the client stops reading for that long.
func (c *conn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if err = c.SetWriteDeadline(time.Now().Add(c.server.limits.writeTimeout)); err == nil {
			var n int
			n, err = c.Conn.Write(p[written:min(written+writeChunk, len(p))])
			written += n
		}
	}
	return written, err
}

// ensureSession returns the session that lasts as long as the connection. It opens the session on first use.
func (c *conn) ensureSession() *delivery.Session {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if c.session == nil {
		c.session = c.server.Book.OpenConnection()
	}
	return c.session
}

// setState is the http.Server.ConnState hook. It records when a connection becomes idle. When the connection closes, it
// unregisters the connection and ends its session.
func (s *Server) setState(nc net.Conn, state http.ConnState) {
	c, _ := nc.(*conn)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch state {
	case http.StateActive:
		c.idle = time.Time{}
	case http.StateIdle:
		c.idle = time.Now()
	case http.StateClosed:
		delete(s.readers, c)
		delete(s.conns, c)
		delete(s.spare, c)
		s.markPlacedLocked(c)
		if c.session != nil {
			s.Book.End(c.session)
		}
		s.work.Done()
	}
}

// Connections returns the number of connections being served, excluding those that look up jobs, subscribe to a
// topic, or are a busy worker's spare ones.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// closeIdle closes the connection in the given set that has been idle longest, provided that it has been idle for at
// least minIdle. It reports whether it closed a connection. It skips connections whose worker is still running jobs,
// because closing the connection would give those jobs to another worker.
func (s *Server) closeIdle(set map[*conn]struct{}, minIdle time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := time.Now().Add(-minIdle)
	var oldest *conn
	for c := range set { // the minimum does not depend on the order
		if !c.idle.IsZero() && !c.idle.After(latest) && (oldest == nil || c.idle.Before(oldest.idle)) && (c.session == nil || !s.Book.Busy(c.session)) {
			oldest = c
		}
	}
	if oldest == nil {
		return false
	}
	delete(set, oldest)
	_ = oldest.Close()
	return true
}

// acceptor wraps the socket's listener, so that the HTTP server gets only connections that Server.admit has registered.
type acceptor struct {
	net.Listener
	server *Server
}

// Accept waits for the next connection that Server.admit registers. It closes the connections that Server.admit turns
// away.
func (a acceptor) Accept() (net.Conn, error) {
	for {
		inner, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := a.server.admit(inner); c != nil {
			return c, nil
		}
		_ = inner.Close()
	}
}

// admit wraps a new connection, and registers it with the server. At the connection limit, it closes an idle connection
// to make room.
//
// If there is no room, the connection's first request decides; see [exchange.place]. If the client is not on the allow list,
// that request is answered with an error. If maxRefusals such connections are already open, admit returns nil instead.
func (s *Server) admit(inner net.Conn) *conn {
	c := &conn{Conn: inner, server: s, peer: credentials(inner), idle: time.Now()}
	if c.refusal = s.Allow.check(c.peer); c.refusal != nil {
		s.Logger.Warn("a connection was refused", "error", c.refusal)
	}
	for !s.register(c) {
		if c.refusal != nil || time.Since(c.idle) >= admissionPatience || s.stopping.Err() != nil {
			return nil
		}
		time.Sleep(admissionPoll)
	}
	return c
}

func (s *Server) register(c *conn) bool {
	hasRoom := c.refusal == nil && s.makeRoom()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case hasRoom:
		s.conns[c], c.unused = struct{}{}, true
		s.unused++
	case s.unplaced == maxRefusals:
		return false
	default:
		c.unplaced = true
		s.unplaced++
	}
	s.work.Add(1)
	return true
}

// makeRoom reports whether there is room for another ordinary connection, if need be after closing an idle one.
func (s *Server) makeRoom() bool {
	return s.Connections() < s.limits.connections || s.closeIdle(s.conns, s.limits.reclaimAfter)
}

// markPlacedLocked records that it is known where the connection counts.
func (s *Server) markPlacedLocked(c *conn) {
	if c.unused {
		s.unused--
	}
	if c.unplaced {
		s.unplaced--
	}
	c.unused, c.unplaced = false, false
}
