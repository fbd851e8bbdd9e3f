package broker

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// This file opens the agent's TCP connections to NATS, and closes one whose writes have stalled.
//
// nats.go holds its mutex while it writes. When packets vanish and the kernel's buffer is full, every caller therefore
// waits, and so do the pings that would detect the outage. A short FlusherTimeout does not solve this. It limits a whole
// write, so it would cut off a large job on a slow link. And if such a write has sent nothing, nats.go drops its buffer
// but keeps the connection, so the next write waits again.
//
// It guarantees this:
//
//   - A write that makes no progress for five seconds fails. A write that makes progress continues until its deadline.
//   - A write that times out closes the connection, so nats.go reconnects, and no bytes follow a truncated message.
//
// Its limits:
//
//   - An outage goes unnoticed while the writes fit into the kernel's buffer. The pings of nats.go detect that case.

// stallDialer implements nats.CustomDialer. Use it with nats.SkipHostLookup, or else each of a host's addresses gets the
// whole timeout.
type stallDialer struct {
	// Timeout limits the time for connecting to one host. The host's addresses share it equally.
	Timeout time.Duration
}

// Dial connects to address, which is HOST:PORT. It tries the host's addresses in random order, as nats.go would, so
// that agents spread over the servers behind one name.
func (d stallDialer) Dial(network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	hosts, _ := net.LookupHost(host)
	if len(hosts) == 0 {
		hosts = []string{host} // the dial reports what is wrong with the name
	}
	for _, i := range rand.Perm(len(hosts)) {
		var inner net.Conn
		inner, err = net.DialTimeout(network, net.JoinHostPort(hosts[i], port), d.Timeout/time.Duration(len(hosts)))
		if err == nil {
			return &stallConn{Conn: inner}, nil
		}
	}
	return nil, err
}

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
