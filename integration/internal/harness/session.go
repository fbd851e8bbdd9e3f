package harness

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// SessionApp returns an app that pulls in a new session.
func (a *Agent) SessionApp(capsule string) (*App, *Session) {
	s, p := a.Session(), a.App(capsule)
	p.Query = "&session=" + s.ID
	return p, s
}

// AwaitRevoked waits for the session's next event other than "draining". That event must revoke d with the given
// reason.
func (s *Session) AwaitRevoked(t *testing.T, d api.Delivery, reason string) {
	t.Helper()
	s.AwaitAllRevoked(t, []api.Delivery{d}, reason)
}

// AwaitAllRevoked is like [Session.AwaitRevoked] for several jobs, whose events may come in any order.
func (s *Session) AwaitAllRevoked(t *testing.T, jobs []api.Delivery, reason string) {
	t.Helper()
	for left := slices.Clone(jobs); len(left) > 0; {
		select {
		case e := <-s.Events:
			if e.Event != "draining" {
				i := max(slices.IndexFunc(left, func(d api.Delivery) bool { return d.Token == e.Token }), 0)
				Equal(t, "the event", e, api.Event{Event: "revoked", Token: left[i].Token, Reason: reason})
				left = slices.Delete(left, i, i+1)
			}
		case <-time.After(Timeout):
			t.Fatal("the app was not told of: " + reason)
		}
	}
}

// A Session is an app's open session with an agent. It lasts until Close is called or the test ends.
type Session struct {
	ID string
	// Events receives every event except pings. It is closed when the connection ends.
	Events chan api.Event
	body   io.ReadCloser
}

// Session opens a session on a new connection.
func (a *Agent) Session() *Session { return a.SessionOf("") }

// SessionOf is like Session, for a worker process with the given name.
func (a *Agent) SessionOf(process string) *Session {
	a.T.Helper()
	request, err := http.NewRequest(http.MethodGet, "http://agent/v1/session", nil)
	if err != nil {
		a.T.Fatal(err)
	}
	request.Close = true // or net/http would read on after the body is closed
	if process != "" {
		request.Header.Set(api.HeaderProcess, process)
	}
	answer, err := a.Client().Do(request)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("session: %v %s", err, StatusText(answer))
	}
	s := &Session{Events: make(chan api.Event, 1024), body: answer.Body}
	a.T.Cleanup(s.Close)
	lines := bufio.NewScanner(answer.Body)
	var first api.Event
	if !lines.Scan() || json.Unmarshal(lines.Bytes(), &first) != nil || first.Session == "" {
		a.T.Fatalf("session begins with %q, want its id", lines.Text())
	}
	s.ID = first.Session
	go func() {
		defer close(s.Events)
		for lines.Scan() {
			var e api.Event
			if json.Unmarshal(lines.Bytes(), &e) == nil && e.Event != "ping" {
				s.Events <- e
			}
		}
	}()
	return s
}

// Close ends the session's connection.
func (s *Session) Close() { _ = s.body.Close() }
