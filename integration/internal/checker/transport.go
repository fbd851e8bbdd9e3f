package checker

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
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A request describes an HTTP request to send to an agent.
type request struct {
	agent   int
	admin   bool
	method  string
	path    string
	capsule string // of a pull; "" is the queue's usual one
	headers map[string]string
	body    string
	wait    time.Duration
	// pinned prevents the request from being sent to the other agent if the chosen agent is down.
	pinned bool
	// written, if set, is called once the request has been written to the agent's socket.
	written func()
}

// errDown means that the connection to the agent failed, so the request was never sent.
var errDown = errors.New("the socket does not accept connections")

func (r *run) socketClient(agent int, admin bool) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := r.fleet.Dial(ctx, agent, admin)
			if err != nil {
				return nil, errDown
			}
			return conn, nil
		},
		MaxIdleConnsPerHost: 16,
	}}
}

// send sends a request, and returns the record of the call and the response body. If the chosen agent is down, it tries
// the other agent, unless the request is pinned.
func (r *run) send(req request) (*call, []byte) {
	c := &call{agent: req.agent, wait: req.wait}
	c.from = r.now()
	status, header, body, err := r.roundTrip(req)
	if errors.Is(err, errDown) && !req.pinned {
		req.agent, req.pinned = 1-req.agent, true
		return r.send(req)
	}
	c.to, c.status, c.header = r.now(), status, header
	answer := fmt.Sprint(status, " ", string(bytes.TrimSpace(body)))
	var failure api.ErrorBody
	switch {
	case errors.Is(err, errDown):
		c.outcome, c.code, answer = refused, api.CodeBroker, errDown.Error()
	case err != nil:
		c.outcome, c.status, answer = unknown, 0, err.Error()
	case status >= http.StatusBadRequest && json.Unmarshal(body, &failure) == nil && failure.Error != nil:
		c.fail(failure.Error.Code)
	case status >= http.StatusBadRequest:
		c.fail(api.CodeInternal)
	}
	c.text = fmt.Sprintf("%s %s -> %s", AgentID(req.agent), req, answer)
	return c, body
}

// sendWithReceipt sends a request like send, and also returns the time by which the agent had certainly received it.
// That is normally the time of the response. While the response is late, the function sends several probe requests in
// sequence, which need no NATS. If the agent answers them all, it is reading its socket, and so it has also received
// the first request.
func (r *run) sendWithReceipt(req request) (c *call, body []byte, receivedBy moment) {
	const probes, gap = 4, 100 * time.Millisecond
	written, answered, receipt := make(chan struct{}), make(chan struct{}), make(chan moment)
	req.written = sync.OnceFunc(func() { close(written) })
	go func() {
		at := forever
		defer func() { receipt <- at }()
		select {
		case <-written:
		case <-answered:
		}
		for range probes {
			select {
			case <-answered:
				return
			case <-time.After(gap):
			}
			if _, _, _, err := r.roundTrip(request{agent: req.agent, method: http.MethodGet, path: "/v1/nothing"}); err != nil {
				return
			}
		}
		at = r.now()
	}()
	c, body = r.send(req)
	close(answered)
	if receivedBy = <-receipt; c.agent != req.agent {
		receivedBy = forever
	}
	return c, body, min(receivedBy, c.to)
}

// fail marks the call as failed with the error code. The outcome is unknown for an internal error or an outcome_unknown
// code, and refused otherwise.
func (c *call) fail(code api.Code) {
	c.code, c.outcome = code, refused
	if code == api.CodeOutcomeUnknown || code == api.CodeInternal {
		c.outcome = unknown
	}
}

func (r *run) roundTrip(req request) (status int, header http.Header, body []byte, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, req.wait+2*progressTimeout)
	defer cancel()
	if req.written != nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { req.written() }})
	}
	out, err := http.NewRequestWithContext(ctx, req.method, "http://agent"+req.path, strings.NewReader(req.body))
	if err != nil {
		return 0, nil, nil, err
	}
	for name, value := range req.headers {
		if value != "" {
			out.Header.Set(name, value)
		}
	}
	client := r.apps[req.agent]
	if req.admin {
		client = r.admins[req.agent]
	}
	answer, err := client.Do(out)
	if err != nil {
		return 0, nil, nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err = io.ReadAll(answer.Body)
	return answer.StatusCode, answer.Header, body, err
}

func (req request) String() string {
	words := []string{req.method, req.path}
	for _, name := range slices.Sorted(maps.Keys(req.headers)) {
		if value := req.headers[name]; value != "" {
			words = append(words, strings.TrimPrefix(name, "Fairlead-")+"="+value)
		}
	}
	return strings.TrimSpace(strings.Join(append(words, req.body), " "))
}

// encode returns v as JSON, for use as a request body.
func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types of the API always encode
	}
	return string(text)
}

// decodeLines decodes the JSON values in the response to a confirmed call, and returns nil for any other call. If the
// body is malformed, it marks the call as failed with an internal error.
func decodeLines[T any](c *call, body []byte) (values []T) {
	for lines := json.NewDecoder(bytes.NewReader(body)); c.outcome == confirmed && lines.More(); {
		var v T
		if lines.Decode(&v) != nil {
			c.fail(api.CodeInternal)
			return nil
		}
		values = append(values, v)
	}
	return values
}

// decode decodes the single JSON value in the response to a confirmed call, and reports whether it succeeded. If the
// body does not have exactly one value, it marks the call as failed with an internal error.
func decode[T any](c *call, body []byte) (v T, ok bool) {
	values := decodeLines[T](c, body)
	if len(values) == 1 {
		return values[0], true
	}
	if c.outcome == confirmed {
		c.fail(api.CodeInternal)
	}
	return v, false
}

// openSession opens a worker session at the agent. It returns the session's id and a function that closes the session.
// The id is empty if the agent is down or refuses.
func (r *run) openSession(agent int) (id string, end func()) {
	ctx, cancel := context.WithTimeout(r.ctx, 4*progressTimeout)
	out, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/v1/session", nil)
	if err != nil {
		return "", cancel
	}
	out.Close = true // or net/http would read on after the body is closed

	answer, err := r.apps[agent].Do(out) //nolint:bodyclose // closed by end
	if err != nil {
		return "", cancel
	}
	var first api.Event
	_ = json.NewDecoder(answer.Body).Decode(&first) // an error response leaves the id empty
	return first.Session, func() {
		cancel()
		_ = answer.Body.Close()
	}
}
