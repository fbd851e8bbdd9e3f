package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

// reply is what a mock does with a request about steps. The zero value passes the request to the fake agent.
type reply struct {
	code api.Code // respond with this error
	body string   // respond with 200 and this body
	raw  string   // write these bytes, and close the connection
}

// mockedAgent is a fake agent with one job, and the methods of the requests about steps that it has received.
type mockedAgent struct {
	*clienttest.Agent
	requests stepLog
}

func (a *mockedAgent) expect(t *testing.T, methods ...string) {
	t.Helper()
	a.requests.expect(t, methods...)
}

// stepMock puts a proxy in front of a fake agent. For each request about steps, it calls respond with the method, and
// with the number of requests with that method so far.
func stepMock(t *testing.T, respond func(method string, n int) reply) (*client.Client, context.Context, *mockedAgent) {
	t.Helper()
	a := &mockedAgent{Agent: agentWithJob(t)}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", a.Socket)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "fake"})
	proxy.Transport, proxy.ErrorHandler = transport, func(http.ResponseWriter, *http.Request, error) {}
	counts := map[string]int{}
	c, ctx := serve(t, func(w http.ResponseWriter, r *http.Request) {
		var answer reply
		if strings.HasPrefix(r.URL.Path, "/v1/messages/") {
			a.requests.mu.Lock()
			a.requests.names = append(a.requests.names, r.Method)
			counts[r.Method]++
			n := counts[r.Method]
			a.requests.mu.Unlock()
			answer = respond(r.Method, n)
		}
		switch {
		case answer.code != "":
			w.WriteHeader(answer.code.HTTPStatus())
			_ = json.NewEncoder(w).Encode(api.ErrorBody{Error: &api.Error{Code: answer.code, Message: "as planned"}})
		case answer.body != "":
			_, _ = io.WriteString(w, answer.body)
		case answer.raw != "":
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, answer.raw)
			_ = conn.Close()
		default:
			proxy.ServeHTTP(w, r)
		}
	})
	return c, ctx, a
}

// The handler swallows every error, so each failure here is the client's decision.
func TestFaultsOfStepRequests(t *testing.T) {
	const line = `{"name":"other","value":1}` + "\n"
	for name, row := range map[string]struct {
		method   string
		replies  []reply
		requests string
		result   api.Result
		reason   string
	}{
		"a read is repeated":      {"GET", []reply{{code: api.CodeBroker}, {code: api.CodeOutcomeUnknown}}, "GET GET GET PUT", api.Ack, ""},
		"a write is repeated":     {"PUT", []reply{{code: api.CodeOverloaded}, {code: api.CodeOutcomeUnknown}, {raw: "HTTP"}}, "GET PUT PUT PUT PUT", api.Ack, ""},
		"an unchecked delivery":   {"PUT", []reply{{code: api.Code(api.StatusUnavailable)}}, "GET PUT PUT", api.Ack, ""},
		"a cut-off read":          {"GET", []reply{{raw: "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n" + line}}, "GET GET PUT", api.Ack, ""},
		"a read without a length": {"GET", []reply{{raw: "HTTP/1.1 200 OK\r\n\r\n"}}, "GET", api.Nack, "incomplete"},
		"a garbled read":          {"GET", []reply{{body: line + `{"name":"a"`}}, "GET", api.Nack, "invalid line"},
		"a failed read":           {"GET", []reply{{code: api.CodeInternal}}, "GET", api.Nack, "internal"},
		"a queue without steps":   {"GET", []reply{{code: api.CodeNeedsSteps}}, "GET", api.Nack, "needs_steps"},
		"a full stream":           {"PUT", []reply{{code: api.CodeQueueFull}}, "GET PUT", api.Nack, "queue_full"},
		"a lost lease":            {"PUT", []reply{{code: api.Code(api.StatusExpired)}}, "GET PUT", api.Nack, "expired"},
		"too large":               {"PUT", []reply{{code: api.CodePayloadTooLarge}}, "GET PUT", api.Reject, `step "a"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, ctx, a := stepMock(t, func(method string, n int) reply {
				if method != row.method || n > len(row.replies) {
					return reply{}
				}
				return row.replies[n-1]
			})
			var log stepLog
			err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
				_ = log.step(ctx, m, "a")
				return nil
			}, silent, client.Limit(1))
			if got := a.Settled(); err != nil || len(got) != 1 || got[0].Result != row.result || !strings.Contains(got[0].Reason, row.reason) {
				t.Errorf("got %+v, %v; want %s with %q", got, err, row.result, row.reason)
			}
			a.expect(t, strings.Fields(row.requests)...)
			if strings.Contains(row.requests, "PUT") {
				log.expect(t, "a")
			} else {
				log.expect(t)
			}
		})
	}
}

func TestTheFirstStoredValueWins(t *testing.T) {
	c, ctx, _ := stepMock(t, func(method string, _ int) reply {
		return map[string]reply{"PUT": {body: `"earlier"`}}[method]
	})
	var got string
	err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) (err error) {
		got, err = client.Step(ctx, m, "a", func(context.Context) (string, error) { return "later", nil })
		return err
	}, silent, client.Limit(1))
	if got != "earlier" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestARevokedJobStopsRepeating(t *testing.T) {
	repeated := make(chan struct{})
	c, ctx, a := stepMock(t, func(_ string, n int) reply {
		if n == 2 {
			close(repeated)
		}
		return reply{code: api.CodeBroker}
	})
	var log stepLog
	var stepErr error
	err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
		go func() {
			<-repeated
			a.Revoke(m.Token, api.RevokedExpired)
		}()
		stepErr = log.step(context.WithoutCancel(ctx), m, "a")
		return stepErr
	}, silent, client.Limit(1))
	if err != nil || !errors.Is(stepErr, client.ErrRevoked) {
		t.Errorf("the step returned %v, and the worker %v", stepErr, err)
	}
	log.expect(t)
}

func TestAFailedQuestionMeansNotToGiveWay(t *testing.T) {
	c, ctx, a := stepMock(t, func(method string, _ int) reply {
		return map[string]reply{"POST": {code: api.CodeBroker}}[method]
	})
	a.GiveWay = func(api.Delivery) bool { return true }
	var log stepLog
	if err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error { return log.steps(ctx, m, "a", "b") }, silent, client.Limit(1)); err != nil {
		t.Fatal(err)
	}
	expectResults(t, a.Settled(), api.Ack)
	a.expect(t, "GET", "PUT", "POST", "PUT")
}

func TestTheShortestOfParallelSleepsCounts(t *testing.T) {
	sleeps := []time.Duration{5 * time.Hour, time.Hour, 9 * time.Hour}
	var writes sync.WaitGroup
	writes.Add(len(sleeps))
	c, ctx, a := stepMock(t, func(method string, _ int) reply {
		if method == "PUT" { // none of the sleeps pauses the job before all have begun
			writes.Done()
			writes.Wait()
		}
		return reply{}
	})
	err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
		var group errgroup.Group
		for _, d := range sleeps {
			group.Go(func() error { return client.Sleep(ctx, m, d.String(), d) })
		}
		return group.Wait()
	}, silent, client.Limit(1))
	got := a.Settled()
	expectResults(t, got, api.Snooze)
	if delay, _ := time.ParseDuration(got[0].Delay); err != nil || delay > time.Hour || delay < 59*time.Minute {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestRestartAndEstimatesPassThrough(t *testing.T) {
	c, ctx := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); path.Base(r.URL.Path) == "retry" && string(body) != `{"all":true,"restart":true}` {
			t.Errorf("the retry's body is %s", body)
		}
		fmt.Fprint(w, `{"place":0,"expected_at":"2026-01-02T03:04:05Z","at_least":true}`)
	})
	if _, err := c.RetryDead(ctx, "q", api.DeadRetry{All: true, Restart: true}); err != nil {
		t.Fatal(err)
	}
	job, err := c.Job(ctx, "q", client.JobRef{Seq: 1})
	if err != nil || job.Place == nil || job.ExpectedAt.Year() != 2026 || !job.AtLeast {
		t.Errorf("got %+v, %v", job, err)
	}
}
