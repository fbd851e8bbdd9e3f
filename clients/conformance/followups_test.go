package conformance

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const withFollowUps = withSteps + oneAttempt + ", subscribe: [other]"

func TestAHandlerNamesItsDelivery(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{{name: "follow-ups name their delivery", queue: withFollowUps, pool: true, run: func(s *scene) {
		socket, requests := s.recordRequests()
		s.program.start(s.T, socket, s.queue, 1)
		s.expectFollowUps()
		s.expectFollowUps()
		var token string // of the running job, which stores a step before it publishes
		var named []string
		for _, r := range requests() {
			if rest, ok := strings.CutPrefix(r.URL.Path, "/v1/messages/"); ok && r.Method == http.MethodPut {
				token, _, _ = strings.Cut(rest, "/")
			} else if token != "" && r.Header.Get(api.HeaderDelivery) == token {
				named = append(named, path.Base(r.URL.Path))
			}
		}
		if want := slices.Repeat([]string{"messages", "batch", "followed"}, 2); !slices.Equal(named, want) {
			s.Errorf("these requests named the running delivery: %q, want %q", named, want)
		}
	}}})
}

// expectFollowUps runs a job that publishes two more, and checks that each job is stored once.
func (s *scene) expectFollowUps() {
	s.Helper()
	before := len(s.jobs(api.JobQuery{}))
	if job := s.result(s.T, s.queue, `{"steps":[{"name":"a"}],"follow_up":1}`); job.State != api.JobDone {
		s.Fatalf("the job is not done: %+v", job)
	}
	await(s.T, "the job and its two follow-ups are listed", func() bool { return len(s.jobs(api.JobQuery{})) == before+3 })
}

// recordRequests starts a proxy for the agent. It returns the proxy's socket, and a function that lists its requests.
func (s *scene) recordRequests() (socket string, requests func() []*http.Request) {
	s.Helper()
	var mu sync.Mutex
	var seen []*http.Request
	socket = s.startProxy(func(r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, r.Clone(r.Context()))
	})
	return socket, func() []*http.Request {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

// startProxy starts a proxy for the agent, and returns its socket. The callback sees each request, and may change it.
func (s *scene) startProxy(intercept func(*http.Request)) (socket string) {
	s.Helper()
	return s.startProxyAround(func(w http.ResponseWriter, r *http.Request, proxy http.Handler) {
		intercept(r)
		proxy.ServeHTTP(w, r)
	})
}

// startProxyAround is like startProxy, but the callback decides whether and how the proxy gets a request.
func (s *scene) startProxyAround(serve func(w http.ResponseWriter, r *http.Request, proxy http.Handler)) (socket string) {
	s.Helper()
	socket = s.dir + "/proxy.sock"
	listener, err := net.Listen("unix", socket)
	if err != nil {
		s.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "agent" },
		Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", s.socket) }},
		ErrorLog:  log.New(io.Discard, "", 0),
	}
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // a batch is answered while it is sent
		serve(w, r, proxy)
	})}
	go func() { _ = server.Serve(listener) }()
	s.Cleanup(func() { _ = server.Close() })
	return socket
}

// followUp is the part of the Go client's conformance program that publishes from a handler.
func followUp(ctx context.Context, queue, data string) error {
	c, err := client.NewFromEnvironment()
	if err != nil {
		return err
	}
	defer c.Close()
	_, publishErr := c.Publish(ctx, queue, client.Message{Data: []byte(data), Delay: time.Hour})
	batchErr := c.PublishBatch(ctx, queue, strings.NewReader(`{"delay":"1h","data":"`+data+`"}`), func(client.BatchLine) error { return nil })
	_, err = c.Emit(ctx, "followed", client.Message{Data: []byte(data)})
	return errors.Join(publishErr, batchErr, err)
}
