package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"
)

const (
	// idleTimeout is how long an unused connection stays open.
	idleTimeout = 90 * time.Second
	// maxIdleConns limits the pool of idle connections. Each waiting pull needs its own connection, so the limit equals
	// the number of pulls that may wait.
	maxIdleConns = 1024
)

// conn is an HTTP/1.1 connection to the agent that serves one request at a time. The calling goroutine does all writing
// and reading itself. That is faster than net/http's transport, which passes each request between three goroutines at
// the cost of a third of the client's time.
type conn struct {
	net.Conn
	limit     io.LimitedReader // enforces MaxAnswer on the current response
	in        *bufio.Reader    // reads from limit
	out       *bufio.Writer
	sentAny   bool        // at least one byte of the current request was sent
	idleTimer *time.Timer // closes the idle connection; nil until it is first pooled
}

// Write writes to the connection, and records whether any byte of the request was sent.
func (k *conn) Write(p []byte) (int, error) {
	n, err := k.Conn.Write(p)
	k.sentAny = k.sentAny || n > 0
	return n, err
}

// closeWrite shuts down the sending side of the connection. If the connection does not support that, it closes the
// whole connection.
func (k *conn) closeWrite() error {
	if half, ok := k.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return k.Close()
}

// getConn returns an idle connection, or dials a new one. It picks the most recently used connection, so that the extra
// connections from a burst stay idle and time out.
func (c *Client) getConn(ctx context.Context) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err // do not send a request whose context has ended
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

// putConn returns a connection to the idle pool and starts its idle timer. If the pool is full, it closes the
// connection.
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

// closeIfIdle closes a connection whose idle timer has fired, unless a call has taken it from the pool in the meantime.
func (c *Client) closeIfIdle(k *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.idleConns, k); i >= 0 {
		c.idleConns = slices.Delete(c.idleConns, i, i+1)
		_ = k.Close()
	}
}

// roundTrip sends r, and returns the response and its complete body. It retries on another connection only if a pooled
// connection fails before any byte was sent, so the agent never gets a request twice.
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

// roundTrip writes r to this connection and reads the complete response. It sets the response's Close field if the
// connection cannot be reused.
func (k *conn) roundTrip(r *request) (*http.Response, []byte, error) {
	k.sentAny, k.limit.N = false, MaxAnswer
	fmt.Fprintf(k.out, "%s %s HTTP/1.1\r\nHost: fairlead\r\nContent-Length: %d\r\n", r.method, r.path, len(r.body))
	_ = r.header.Write(k.out)
	if !r.offered {
		_, _ = k.out.WriteString("\r\n")
	} else if res, body, err := k.offer(); res != nil || err != nil {
		return res, body, err
	}
	_, _ = k.out.Write(r.body)
	writeErr := k.out.Flush() // Flush also returns the first error of the writes above
	if writeErr != nil && !k.sentAny {
		return nil, nil, writeErr
	}
	stopHangUp := func() bool { return true }
	if r.hangUp != nil {
		// The agent treats a half-closed connection as a client that has left, and ends the pull. The client can still
		// read a response that the agent has already written, so the jobs in it do not have to wait for their leases to
		// expire.
		stopHangUp = context.AfterFunc(r.hangUp, func() { _ = k.closeWrite() })
		defer stopHangUp()
	}
	// Read the response even if the write failed, because the agent can refuse a request before it has read all of it.
	res, err := http.ReadResponse(k.in, nil)
	for err == nil && res.StatusCode == http.StatusContinue { // a proxy can add its own
		res, err = http.ReadResponse(k.in, nil)
	}
	if err != nil {
		// A Unix socket is reset only if its peer closes it with unread data. The agent acts only on a whole request.
		_, local := k.Conn.(*net.UnixConn)
		if writeErr != nil || local && errors.Is(err, syscall.ECONNRESET) {
			err = unreadError{err}
		}
		return nil, nil, err
	}
	body, err := k.readBody(res)
	res.Close = !stopHangUp() || res.Close || writeErr != nil || k.in.Buffered() > 0
	return res, body, err
}

// offer ends the head of a request, and waits until the agent asks for the body. It then returns nothing, and otherwise
// the agent's refusal. A stopping agent can read a request and drop it, but it finishes one whose body it has asked for.
func (k *conn) offer() (*http.Response, []byte, error) {
	_, _ = k.out.WriteString("Expect: 100-continue\r\n\r\n")
	if err := k.out.Flush(); err != nil {
		return nil, nil, unreadError{err}
	}
	res, err := http.ReadResponse(k.in, nil)
	switch {
	case err != nil:
		return nil, nil, unreadError{err}
	case res.StatusCode == http.StatusContinue:
		return nil, nil, nil
	}
	res.Close = true
	body, err := k.readBody(res)
	return res, body, err
}

// readBody reads the complete body of a response, or returns ErrAnswerTooLarge. It preallocates at most 1 MiB, so a
// wrong Content-Length cannot waste memory.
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
