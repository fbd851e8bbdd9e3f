package client

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"
)

const (
	// idleTimeout is how long a connection is kept that no call uses.
	idleTimeout = 90 * time.Second
	// maxIdleConns is how many are kept. One pull waits on each connection, so it is as many as there may be waiting pulls.
	maxIdleConns = 1024
)

// conn is a connection to the agent, for one call at a time. Who calls writes and reads by itself: the transport of net/http hands each
// request on between three goroutines, which took a third of the client's time.
type conn struct {
	net.Conn
	limit     io.LimitedReader // what may still be read of this answer
	in        *bufio.Reader    // from left
	out       *bufio.Writer
	sentAny   bool        // something of the request was sent
	idleTimer *time.Timer // closes it; nil before its first call has ended
}

// Write implements io.Writer, for out.
func (k *conn) Write(p []byte) (int, error) {
	n, err := k.Conn.Write(p)
	k.sentAny = k.sentAny || n > 0
	return n, err
}

// closeWrite ends the sending half, or the whole connection if it has no halves.
func (k *conn) closeWrite() error {
	if half, ok := k.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return k.Close()
}

// getConn returns the connection that was used last, so that those which many calls at once have needed become idle, or a new one.
func (c *Client) getConn(ctx context.Context) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err // nothing is sent for a call that is over
	}
	c.mu.Lock()
	if last := len(c.idleConns) - 1; last >= 0 {
		k := c.idleConns[last]
		c.idleConns = slices.Delete(c.idleConns, last, last+1)
		c.mu.Unlock()
		k.idleTimer.Stop()
		return k, nil
	}
	c.mu.Unlock()
	inner, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	k := &conn{Conn: inner, limit: io.LimitedReader{R: inner}}
	k.in, k.out = bufio.NewReaderSize(&k.limit, 64<<10), bufio.NewWriterSize(k, 16<<10)
	return k, nil
}

// putConn keeps a connection for the next call.
func (c *Client) putConn(k *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case len(c.idleConns) == maxIdleConns:
		_ = k.Close()
		return
	case k.idleTimer == nil:
		k.idleTimer = time.AfterFunc(idleTimeout, func() { c.closeIfIdle(k) })
	default:
		k.idleTimer.Reset(idleTimeout)
	}
	c.idleConns = append(c.idleConns, k)
}

// closeIfIdle closes a connection, unless a call has it again.
func (c *Client) closeIfIdle(k *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.idleConns, k); i >= 0 {
		c.idleConns = slices.Delete(c.idleConns, i, i+1)
		_ = k.Close()
	}
}

// roundTrip sends r, and returns the answer and its whole body. It takes another connection only if one that was kept has ended before
// anything was sent.
func (c *Client) roundTrip(ctx context.Context, r *request) (*http.Response, []byte, error) {
	for {
		k, err := c.getConn(ctx)
		if err != nil {
			return nil, nil, err
		}
		unbind := context.AfterFunc(ctx, func() { _ = k.Close() })
		res, body, err := k.roundTrip(r)
		if unbind() && err == nil && !res.Close {
			c.putConn(k)
			return res, body, nil
		}
		_ = k.Close()
		if err == nil || k.sentAny || k.idleTimer == nil || ctx.Err() != nil {
			return res, body, err
		}
	}
}

// roundTrip is one request and its answer, which says by Close if the connection cannot be used again.
func (k *conn) roundTrip(r *request) (*http.Response, []byte, error) {
	k.sentAny, k.limit.N = false, MaxAnswer
	fmt.Fprintf(k.out, "%s %s HTTP/1.1\r\nHost: fairlead\r\nContent-Length: %d\r\n", r.method, r.path, len(r.body))
	_ = r.header.Write(k.out)
	_, _ = k.out.WriteString("\r\n")
	_, _ = k.out.Write(r.body)
	writeErr := k.out.Flush() // the first error of all of them
	if writeErr != nil && !k.sentAny {
		return nil, nil, writeErr
	}
	stopHangUp := func() bool { return true }
	if r.hangUp != nil {
		// The agent takes that for a client that has left, and its pull ends. But an answer that it wrote before can still be read, and the
		// messages in it are not lost until their leases end.
		stopHangUp = context.AfterFunc(r.hangUp, func() { _ = k.closeWrite() })
		defer stopHangUp()
	}
	// An agent can refuse a request before it has read all of it.
	res, err := http.ReadResponse(k.in, nil)
	if err != nil {
		return nil, nil, err
	}
	body, err := k.readBody(res)
	res.Close = !stopHangUp() || res.Close || writeErr != nil || k.in.Buffered() > 0
	return res, body, err
}

// readBody reads an answer whole. Memory grows with what arrives, not with what Content-Length promises.
func (k *conn) readBody(res *http.Response) ([]byte, error) {
	if res.ContentLength > MaxAnswer {
		return nil, ErrAnswerTooLarge
	}
	var body bytes.Buffer
	body.Grow(int(min(max(res.ContentLength, 0), 1<<20)) + bytes.MinRead)
	_, err := body.ReadFrom(res.Body)
	if k.limit.N == 0 {
		return nil, ErrAnswerTooLarge
	}
	return body.Bytes(), err
}
