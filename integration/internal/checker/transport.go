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

// A request is a call before it is sent.
type request struct {
	agent   int
	admin   bool
	method  string
	path    string
	headers map[string]string
	body    string
	wait    time.Duration
	// pinned keeps the request from going to the other agent while this one is down.
	pinned bool
	// written, if set, is called once the request is in the agent's socket.
	written func()
}

// errDown means that the request reached nobody.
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

// send makes a call, and returns it with the body of its answer.
func (r *run) send(req request) (*call, []byte) {
	c := &call{agent: req.agent, wait: req.wait}
	c.from = r.now()
	status, body, err := r.roundTrip(req)
	if errors.Is(err, errDown) && !req.pinned {
		req.agent, req.pinned = 1-req.agent, true
		return r.send(req)
	}
	c.to, c.status = r.now(), status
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

// sendWithReceipt also returns by when the agent surely had the request. While the answer is late, an agent shows that it reads its socket by
// answering several other requests, one after another, that need no NATS.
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
			if _, _, err := r.roundTrip(request{agent: req.agent, method: http.MethodGet, path: "/v1/nothing"}); err != nil {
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

func (c *call) fail(code api.Code) {
	c.code, c.outcome = code, refused
	if code == api.CodeOutcomeUnknown || code == api.CodeInternal {
		c.outcome = unknown
	}
}

func (r *run) roundTrip(req request) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, req.wait+2*progressTimeout)
	defer cancel()
	if req.written != nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { req.written() }})
	}
	out, err := http.NewRequestWithContext(ctx, req.method, "http://agent"+req.path, strings.NewReader(req.body))
	if err != nil {
		return 0, nil, err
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
		return 0, nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err = io.ReadAll(answer.Body)
	return answer.StatusCode, body, err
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

// encode returns the JSON of a request's body.
func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types of the API always encode
	}
	return string(text)
}

// decodeLines returns the values of a confirmed call's answer. An answer that cannot be read counts as an internal error.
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

// decode returns the one value of a confirmed call's answer.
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

// openSession returns the id of a new session, or "" if the agent is away, and a function that ends it.
func (r *run) openSession(agent int) (id string, end func()) {
	ctx, cancel := context.WithTimeout(r.ctx, 4*progressTimeout)
	out, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/v1/session", nil)
	if err != nil {
		return "", cancel
	}
	answer, err := r.apps[agent].Do(out) //nolint:bodyclose // closed by end
	if err != nil {
		return "", cancel
	}
	var first api.Event
	_ = json.NewDecoder(answer.Body).Decode(&first) // a refusal has no session
	return first.Session, func() {
		cancel()
		_ = answer.Body.Close()
	}
}
