package broker

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// stallTimeout is how long a write may make no progress. It allows for four retransmissions on a fast network, and
	// is about as long as a small publish waits for its answer.
	stallTimeout = 5 * time.Second
	// checkInterval is how often a waiting write checks its progress and its deadline.
	checkInterval = 500 * time.Millisecond
)

// errStalled is the error of every call after a write has timed out. It wraps an error of nats.go, so that the broker
// treats it as an outage.
var errStalled = fmt.Errorf("the connection was closed, because data could not be sent to NATS (%w)", nats.ErrTimeout)

// stallConn is a connection that closes itself when a write times out. Only one goroutine may write at a time.
type stallConn struct {
	net.Conn
	stalled atomic.Bool

	mu       sync.Mutex
	deadline time.Time // the caller's deadline for writes; the zero time means none
}

// Write implements net.Conn. It notices the caller's deadline up to checkInterval late.
func (c *stallConn) Write(p []byte) (written int, _ error) {
	now := time.Now()
	for idle := time.Duration(0); idle < stallTimeout && !c.isPastDeadline(now); now = time.Now() {
		_ = c.Conn.SetWriteDeadline(now.Add(checkInterval)) // if the connection is closed, the write says so
		n, err := c.Conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, c.explain(err)
		}
		// Count intervals instead of reading the clock, so that a pause of this process does not look like a stall.
		idle += checkInterval
		if n > 0 {
			idle = 0
		}
	}
	c.abort()
	return written, errStalled
}

// abort closes the connection, and discards the unsent data. The kernel would otherwise deliver that data when the
// network returns, possibly after newer messages on the next connection.
func (c *stallConn) abort() {
	c.stalled.Store(true)
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = c.Close()
}

// Read implements net.Conn. nats.go reports a read's error as the reason for the disconnection.
func (c *stallConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	return n, c.explain(err)
}

// explain replaces an error that abort has caused with errStalled.
func (c *stallConn) explain(err error) error {
	if err != nil && c.stalled.Load() {
		return errStalled
	}
	return err
}

// SetDeadline implements net.Conn.
func (c *stallConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetWriteDeadline implements net.Conn. It only records the deadline, because Write sets shorter ones.
func (c *stallConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return nil
}

func (c *stallConn) isPastDeadline(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.deadline.IsZero() && !now.Before(c.deadline)
}
