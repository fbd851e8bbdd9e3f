package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/api"
)

// MaxAnswer is the most that is read of one answer, in bytes: 256 MiB. Streams (sessions, results of a batch) have no
// limit as a whole, only one of 1 MiB a line.
const MaxAnswer = 256 << 20

const (
	// maxPublishing is how many messages are published at the same time; more wait for their turn. Each needs a connection, and an agent takes
	// 1024 from all its apps.
	maxPublishing = 256

	maxErrorBody = 64 << 10
	maxLine      = 1 << 20
)

// Client talks to one socket of an agent: the app socket, or the admin socket, which answers all reads as well and
// alone knows Drain and what operators set. It is safe for use by several goroutines. Make it with New.
type Client struct {
	socket      string
	seenDefault atomic.Bool
	dial        func(context.Context) (net.Conn, error)
	streams     *http.Client // for calls whose request and answer go on at the same time, or that stay open

	publishing chan struct{} // has a place for each Publish that may go on

	waits waits

	mu        sync.Mutex
	idleConns []*conn // that no call uses, the last used one at the end
}

// New returns a client of the socket at path, see ParseSocket for addresses. It does not connect: the first call does.
// With an empty path, the client looks for the agent each time it connects: see Socket.
// New does not read FAIRLEAD_SOCKET; NewFromEnvironment does.
func New(path string) *Client {
	c := &Client{socket: path, publishing: make(chan struct{}, maxPublishing)}
	c.dial = func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.Socket())
	}
	c.waits.streams = map[string]*waitStream{}
	c.streams = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.dial(ctx)
		},
		DisableCompression: true, // payloads are passed through as they are
		IdleConnTimeout:    idleTimeout,
		ReadBufferSize:     64 << 10,
		WriteBufferSize:    16 << 10,
	}}
	return c
}

// NewWithDialer is New for an agent that is not reached through a socket file, such as one in a test's own process. The name stands
// for the socket's path in errors. A connection should have a CloseWrite method; without it, the jobs in an answer that races
// with the end of a pull wait until their leases end.
func NewWithDialer(name string, dial func(context.Context) (net.Conn, error)) *Client {
	c := New(name)
	c.dial = dial
	return c
}

// Close drops the idle connections. Calls under way go on, and the client can still be used.
func (c *Client) Close() {
	c.streams.CloseIdleConnections()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.idleConns {
		k.idleTimer.Stop()
		_ = k.Close()
	}
	c.idleConns = nil
}

// request is one call: what differs between them.
type request struct {
	method string
	path   string // escaped, with the query
	body   []byte
	json   any // instead of body
	header http.Header
	hangUp context.Context // when it ends, the agent is to answer at once; nil: never
}

// do sends r, and returns the answer with its whole body. A status of 400 or more becomes an *api.Error.
func (c *Client) do(ctx context.Context, r request) (*http.Response, []byte, error) {
	if r.json != nil {
		var err error
		if r.body, err = json.Marshal(r.json); err != nil {
			return nil, nil, fmt.Errorf("client: %s %s: %w", r.method, r.path, err)
		}
	}
	res, body, err := c.roundTrip(ctx, &r)
	if err != nil {
		return nil, nil, c.transportError(ctx, err)
	}
	if res.StatusCode >= http.StatusBadRequest {
		return nil, nil, c.decodeError(res.StatusCode, body)
	}
	return res, body, nil
}

// stream sends a request whose answer is read while it goes on. A status of 400 or more becomes an *api.Error; otherwise the caller closes the
// answer's body.
func (c *Client) stream(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://fairlead"+path, body) // the host is never resolved
	if err != nil {
		return nil, fmt.Errorf("client: %s %s: %w", method, path, err)
	}
	if body != nil {
		req.Header.Set("Content-Type", api.TypeNDJSON)
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Accept", api.TypeNDJSON)
	res, err := c.streams.Do(req)
	if err != nil {
		return nil, c.transportError(ctx, err)
	}
	if res.StatusCode < http.StatusBadRequest {
		return res, nil
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	if err != nil {
		return nil, c.transportError(ctx, err)
	}
	return nil, c.decodeError(res.StatusCode, text)
}

// decodeError returns the error that the agent answered.
func (c *Client) decodeError(status int, text []byte) error {
	var body api.ErrorBody
	if json.Unmarshal(text, &body) == nil && body.Error != nil && body.Error.Code != "" {
		return body.Error
	}
	return &api.Error{
		Code:    api.CodeInternal,
		Message: fmt.Sprintf("%s answered status %d: %.200q", c.Socket(), status, bytes.TrimSpace(text)),
	}
}

// call sends r and decodes the JSON answer.
func call[T any](ctx context.Context, c *Client, r request) (*T, error) {
	_, text, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	out := new(T)
	if err := json.Unmarshal(text, out); err != nil {
		return nil, c.protocolError("%s %s: %w", r.method, r.path, err)
	}
	return out, nil
}

func get[T any](ctx context.Context, c *Client, path string) (*T, error) {
	return call[T](ctx, c, request{method: http.MethodGet, path: path})
}

// IsRetryable reports whether the same call may succeed a moment later: nobody answers, the agent went away, or it has no
// broker or no room just now. It says nothing about whether repeating is safe, see ErrConnectionLost.
func IsRetryable(err error) bool {
	if errors.Is(err, ErrNoAgent) || errors.Is(err, ErrConnectionLost) {
		return true
	}
	var answered *api.Error
	if !errors.As(err, &answered) {
		return false
	}
	switch answered.Code {
	case api.CodeBroker, api.CodeOverloaded, api.CodeOutcomeUnknown, api.CodeUnknownSession, api.CodeInternal:
		return true
	}
	return false
}

func queuePath(queue string) string { return "/v1/queues/" + url.PathEscape(queue) }

func capsulePath(capsule string) string { return "/v1/capsules/" + url.PathEscape(capsule) }
