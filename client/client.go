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
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// MaxAnswer is the largest response that a Client reads, in bytes (256 MiB). Streaming responses have no total limit.
// In sessions and batch results, each line is limited to 1 MiB.
const MaxAnswer = 256 << 20

const (
	// maxPublishing limits a client's concurrent publishes. Further calls wait. Each publish needs a connection, and an
	// agent accepts 1024 connections from all of its apps together.
	maxPublishing = 256

	// continueTimeout is how long a batch waits for the agent's "100 Continue" before it sends its lines anyway.
	continueTimeout = 5 * time.Second

	maxErrorBody = 64 << 10
	maxLine      = 1 << 20
)

// Client calls an agent's API through either the app socket or the admin socket. The admin socket also serves all
// reads, and is required for Drain and the operators' settings. A Client is safe for concurrent use. Create one with
// New.
type Client struct {
	socket      string
	user        string // see SetUser
	seenDefault atomic.Bool
	draining    atomic.Bool // the latest response to a publish came from an agent that is about to stop
	dial        func(context.Context) (net.Conn, error)
	streams     *http.Client // for full-duplex and long-lived requests

	publishing chan struct{} // a semaphore that limits concurrent publishes

	waits   waits
	warned  sync.Map // see warnOnce
	skipped skippedSteps

	mu        sync.Mutex
	idleConns []*conn // the most recently used connection is last
}

// New returns a client for the socket at path. Use ParseSocket to get the path from an address. New does not connect;
// the first call does. If path is empty, the client looks for the agent each time it connects, as [Client.Socket]
// describes.
//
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
		DisableCompression:    true, // payloads are passed through as they are
		IdleConnTimeout:       idleTimeout,
		ExpectContinueTimeout: continueTimeout,
		ReadBufferSize:        64 << 10,
		WriteBufferSize:       16 << 10,
	}}
	return c
}

// NewWithDialer returns a client that opens its connections with dial, for example to reach an agent in a test's own
// process. Errors show name in place of a socket path.
//
// The connections should have a CloseWrite method. Without it, jobs that the agent sends just as a worker ends its pull
// are not delivered again until their leases expire.
func NewWithDialer(name string, dial func(context.Context) (net.Conn, error)) *Client {
	c := New(name)
	c.dial = dial
	return c
}

// SetUser sets the name that the client sends in the From header. The agent logs it with each change through the admin
// socket, and stores it with a pause. The agent does not verify it. Call SetUser before you use the client.
func (c *Client) SetUser(name string) { c.user = name }

// Close closes the idle connections. Calls in progress continue, and the client can still be used.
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

// request describes one non-streaming HTTP request to the agent.
type request struct {
	method string
	path   string // URL-escaped, including the query
	body   []byte
	json   any // if set, encoded as JSON in place of body
	header http.Header
	hangUp context.Context // if set, its end asks the agent to respond at once

	publishes  bool // the request counts towards maxPublishing
	repeatable bool // a second request changes nothing more; implied by GET and PUT
	offered    bool // the body is sent only once the agent has asked for it
}

// do is like doOnce, but in a running job it waits for an agent that is away.
func (c *Client) do(ctx context.Context, r request) (res *http.Response, body []byte, err error) {
	err = c.outlast(ctx, r.repeatable || r.method == http.MethodGet || r.method == http.MethodPut, func() error {
		res, body, err = c.doOnce(ctx, r)
		return err
	})
	return res, body, err
}

// doOnce sends r, and returns the response and its complete body. It converts a status of 400 or more to an *api.Error.
func (c *Client) doOnce(ctx context.Context, r request) (*http.Response, []byte, error) {
	if r.publishes {
		select {
		case c.publishing <- struct{}{}:
			defer func() { <-c.publishing }()
		case <-ctx.Done():
			return nil, nil, c.transportError(ctx, ctx.Err())
		}
		r.offered = c.draining.Load() && len(r.body) > 0 && deliveryOf(ctx) != nil
	}
	if r.json != nil {
		var err error
		if r.body, err = json.Marshal(r.json); err != nil {
			return nil, nil, fmt.Errorf("client: %s %s: %w", r.method, r.path, err)
		}
	}
	if c.user != "" {
		header := http.Header{"From": {c.user}}
		maps.Copy(header, r.header)
		r.header = header
	}
	res, body, err := c.roundTrip(ctx, &r)
	if err != nil {
		return nil, nil, c.transportError(ctx, err)
	}
	if r.publishes {
		c.draining.Store(res.Header.Get(api.HeaderState) == api.StateDraining)
	}
	if res.StatusCode >= http.StatusBadRequest {
		return nil, nil, c.decodeError(res.StatusCode, body)
	}
	return res, body, nil
}

// stream sends a request, and returns the response as soon as its headers arrive. The caller reads and closes the
// response's body. A status of 400 or more is converted to an *api.Error.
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

// endlessHeader returns the header of a request whose response never ends. Without it, net/http would read on after
// the body is closed, in order to reuse the connection. That delays the disconnect, and blocks a synctest bubble.
func endlessHeader() http.Header { return http.Header{"Connection": {"close"}} }

// decodeError converts the body of an error response to an *api.Error. If the body is not in the API's error format,
// the result is an internal error that quotes it.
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

// call sends r, and decodes the JSON response into a new T.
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

// IsRetryable reports whether err is temporary, so that the same call may succeed later. Examples are an unreachable or
// overloaded agent, a lost connection and an outage of NATS. It does not say whether a retry is safe; see
// ErrConnectionLost.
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
