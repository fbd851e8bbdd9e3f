package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	headerSecret = "Fairlead-Secret"
	// acceptJSON makes frameworks such as Laravel describe an error in JSON, and not with a page or a redirect.
	acceptJSON = "application/json, */*;q=0.1"

	connectTimeout  = 5 * time.Second
	maxAnswerHeader = 1 << 20 // bytes
)

// errUnreachable means that no byte of a request was sent.
var errUnreachable = errors.New("the app cannot be reached")

// endpoint is an app's HTTP handler. It is safe for concurrent use.
type endpoint struct {
	url       *url.URL
	secret    Secret
	dial      func(ctx context.Context, network, address string) (net.Conn, error)
	transport *http.Transport
}

func newEndpoint(address string, secret Secret) (*endpoint, error) {
	dialer := &net.Dialer{Timeout: connectTimeout}
	e := &endpoint{secret: secret, dial: dialer.DialContext}
	if rest, ok := strings.CutPrefix(address, "unix://"); ok {
		socket, path, hasPath := strings.Cut(rest, ":/")
		if socket == "" || !hasPath {
			return nil, errors.New("the URL needs a socket and a path, as in unix:///run/app/jobs.sock:/jobs")
		}
		address = "http://localhost/" + path
		e.dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", socket)
		}
	}
	var err error
	if e.url, err = url.Parse(address); err != nil || e.url.Hostname() == "" || e.url.Scheme != "http" && e.url.Scheme != "https" {
		return nil, errors.New("the URL is not valid: write http://HOST:PORT/PATH, https://HOST/PATH or unix://SOCKET:/PATH")
	}
	// A reload of nginx closes idle connections, maybe just as a job is sent, so each request has its own. The transport
	// repeats a request only on a connection that it has reused. It uses no proxy, and follows no redirect.
	e.transport = &http.Transport{
		DialContext: e.connect, DisableKeepAlives: true, DisableCompression: true,
		TLSHandshakeTimeout: connectTimeout, MaxResponseHeaderBytes: maxAnswerHeader,
	}
	return e, nil
}

// sentBytes counts what one request has written to its connection, after any handshake.
type sentBytes struct {
	connected atomic.Bool
	count     atomic.Int64
}

type sentBytesKey struct{}

// countingConn is the connection of one request.
type countingConn struct {
	net.Conn
	sent *sentBytes
}

// Write counts p in advance, so that a write under way counts as sent.
func (c countingConn) Write(p []byte) (int, error) {
	if !c.sent.connected.Load() {
		return c.Conn.Write(p)
	}
	c.sent.count.Add(int64(len(p)))
	n, err := c.Conn.Write(p)
	c.sent.count.Add(int64(n - len(p)))
	return n, err
}

func (e *endpoint) connect(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := e.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	sent, _ := ctx.Value(sentBytesKey{}).(*sentBytes)
	return countingConn{conn, sent}, nil
}

// send makes one request, and reads the whole answer. Neither result contains the secret. The error matches errUnreachable
// if the app cannot have seen the request.
func (e *endpoint) send(ctx context.Context, header http.Header, body []byte) (*answer, error) {
	sent := new(sentBytes)
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.connected.Store(true) }}
	ctx = httptrace.WithClientTrace(context.WithValue(ctx, sentBytesKey{}, sent), trace)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	header.Set(headerSecret, e.secret.text)
	header.Set("Accept", acceptJSON)
	header.Set("User-Agent", "fairlead")
	if user := e.url.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	response, err := e.transport.RoundTrip(request)
	switch {
	case err != nil && sent.count.Load() == 0:
		return nil, fmt.Errorf("%w: %s", errUnreachable, e.secret.hide(err.Error()))
	case err != nil:
		return nil, fmt.Errorf("the app has not answered: %s", e.secret.hide(err.Error()))
	}
	defer response.Body.Close()
	defer context.AfterFunc(ctx, func() { _ = response.Body.Close() })() // the transport lets go of a connection after a 101
	return e.read(response)
}

// read reads a response to its end, and keeps at most maxReportLine bytes of its body.
func (e *endpoint) read(response *http.Response) (*answer, error) {
	start, err := io.ReadAll(io.LimitReader(response.Body, maxReportLine))
	var rest int64
	if err == nil {
		rest, err = io.Copy(io.Discard, response.Body)
	}
	if err != nil {
		return nil, fmt.Errorf("HTTP %d was cut off: %s", response.StatusCode, e.secret.hide(err.Error()))
	}
	header := func(name string) string { return e.secret.hide(strings.Join(response.Header.Values(name), ", ")) }
	a := &answer{status: response.StatusCode, result: header(headerResult), cost: header(api.HeaderCost), location: header("Location"), isCut: rest > 0}
	if a.isCut {
		a.body = e.secret.hideInStart(start)
	} else {
		a.body = e.secret.hide(string(start))
	}
	return a, nil
}
