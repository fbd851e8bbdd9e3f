package worker

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

const testSecret = "0123456789_abcdef-XYZ"

func newTestPoster(t *testing.T, killed context.Context, address string, warnings io.Writer) *Poster {
	t.Helper()
	p, err := NewPoster(killed, address, Secret{testSecret}, warnings)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// answeringPings returns an app whose pings are done, and whose jobs go to handler.
func answeringPings(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderKind) == pingKind {
			w.Header().Set(headerResult, "done")
			return
		}
		handler(w, r)
	}
}

func serve(t *testing.T, app http.Handler) string {
	server := httptest.NewServer(app)
	t.Cleanup(server.Close)
	return server.URL
}

// postOne runs p for one job, and returns the job's settlements, without their tokens, and the worker's log.
func postOne(t *testing.T, p *Poster, m client.Message) ([]api.Settlement, string) {
	t.Helper()
	agent := clienttest.New(t)
	c := client.New(agent.Socket)
	defer c.Close()
	if _, err := c.Publish(t.Context(), "default", m); err != nil {
		t.Fatal(err)
	}
	var log output
	if err := p.Work(t.Context(), c, "default", 1, client.Limit(1), client.Logger(slog.New(slog.NewTextHandler(&log, nil)))); err != nil {
		t.Fatal(err)
	}
	var all []api.Settlement
	seen := map[string]bool{} // the worker repeats a result whose pull it has ended
	for _, s := range agent.Settled() {
		if !seen[s.Token] {
			seen[s.Token], s.Token = true, ""
			all = append(all, s)
		}
	}
	return all, log.String()
}

func TestTheAnswerDecidesWhatBecomesOfAJob(t *testing.T) {
	const hint = ` (send "done" with a 2xx, "fail", "reject" or "snooze 30s")`
	nack := func(reason string) api.Settlement { return api.Settlement{Result: api.Nack, Reason: reason} }
	for name, row := range map[string]struct {
		status       int
		header, body string
		want         api.Settlement
	}{
		"done":                 {204, "Fairlead-Result: done", "", api.Settlement{Result: api.Ack}},
		"JSON":                 {201, "Fairlead-Result: done", `{"a": 1}`, api.Settlement{Result: api.Ack, Output: `{"a":1}`}},
		"text":                 {200, "Fairlead-Result: done", "sent", api.Settlement{Result: api.Ack, Output: `"sent"`}},
		"bytes":                {200, "Fairlead-Result: done", "\xff", api.Settlement{Result: api.Ack, OutputDropped: true}},
		"too large":            {200, "Fairlead-Result: done", strings.Repeat("1", maxReportLine+1), api.Settlement{Result: api.Ack, OutputDropped: true}},
		"a cost":               {200, "Fairlead-Result: done\nFairlead-Cost: 2.5", "", api.Settlement{Result: api.Ack, Cost: new(int64(3))}},
		"an invalid cost":      {200, "Fairlead-Result: done\nFairlead-Cost: much", "", api.Settlement{Result: api.Ack}},
		"the cost of a fail":   {500, "Fairlead-Result: fail\nFairlead-Cost: 7", "", api.Settlement{Result: api.Nack, Reason: "HTTP 500", Cost: new(int64(7))}},
		"fail":                 {200, "Fairlead-Result: fail", "no stock\n", nack("HTTP 200: no stock")},
		"reject":               {422, "Fairlead-Result: reject", "no such order", api.Settlement{Result: api.Reject, Reason: "HTTP 422: no such order"}},
		"snooze":               {429, "Fairlead-Result: snooze 30s", "quota", api.Settlement{Result: api.Snooze, Delay: "30s", Reason: "quota"}},
		"snooze key":           {200, "Fairlead-Result: snooze 1m key", "quota", api.Settlement{Result: api.Snooze, Delay: "1m0s", Scope: "key", Reason: "quota"}},
		"snooze queue":         {200, "Fairlead-Result: snooze 5s queue", "quota", api.Settlement{Result: api.Snooze, Delay: "5s", Scope: "queue", Reason: "quota"}},
		"an invalid snooze":    {200, "Fairlead-Result: snooze 30", "", nack(`HTTP 200 with Fairlead-Result "snooze 30"` + hint)},
		"a login page":         {200, "", "<h1>Sign in", nack("HTTP 200 without Fairlead-Result: <h1>Sign in")},
		"done, but an error":   {500, "Fairlead-Result: done", "", nack(`HTTP 500 with Fairlead-Result "done"` + hint)},
		"two results":          {200, "Fairlead-Result: done\nFairlead-Result: fail", "", nack(`HTTP 200 with Fairlead-Result "done, fail"` + hint)},
		"a redirect":           {307, "Location: /login", "", nack("HTTP 307 to /login")},
		"a long error":         {502, "", strings.Repeat("x", 2*maxExcerpt), nack("HTTP 502: " + strings.Repeat("x", maxExcerpt))},
		"cut off":              {200, "Fairlead-Result: done\nContent-Length: 9", "half", nack("HTTP 200 was cut off: unexpected EOF")},
		"a secret output":      {200, "Fairlead-Result: done", `["` + testSecret + `"]`, api.Settlement{Result: api.Ack, Output: `["[secret]"]`}},
		"a secret header":      {302, "Location: /?s=" + testSecret, "", nack("HTTP 302 to /?s=[secret]")},
		"a secret at the cut":  {500, "", strings.Repeat("x", maxExcerpt-10) + testSecret, nack("HTTP 500: " + strings.Repeat("x", maxExcerpt-10) + "[secret]")},
		"a secret at the most": {500, "", strings.Repeat(" ", maxReportLine-10) + testSecret, nack("HTTP 500")},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int64
			address := serve(t, answeringPings(func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				for line := range strings.Lines(row.header) {
					name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
					w.Header().Add(name, value)
				}
				w.WriteHeader(row.status)
				fmt.Fprint(w, row.body)
			}))
			got, log := postOne(t, newTestPoster(t, t.Context(), address, io.Discard), client.Message{})
			expect.Equal(t, "the settlements", got, []api.Settlement{row.want})
			expect.Equal(t, "the requests", requests.Load(), 1)
			expect.Equal(t, "the log has a part of the secret", strings.Contains(log, testSecret[:8]), false)
		})
	}
}

func TestTheRequestOfAJob(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://127.0.0.1:1")
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var got *http.Request
	var body []byte
	app := &httptest.Server{Listener: listener, Config: &http.Server{Handler: answeringPings(func(w http.ResponseWriter, r *http.Request) {
		got = r
		body, _ = io.ReadAll(r.Body)
		w.Header().Set(headerResult, "done")
	})}}
	app.Start()
	p := newTestPoster(t, t.Context(), "unix://"+socket+":/jobs?v=1", io.Discard)
	postOne(t, p, client.Message{
		Data: []byte("\x00\xff"), Key: "a+b c", ID: "100%-東", Kind: "c++", Lock: "doc/1", LockLimit: 2, Cost: 9, ContentType: "application/ld+json",
		Headers: map[string]string{"region": "é"},
	})
	app.Close()
	expect.Equal(t, "the request", fmt.Sprint(got.Method, " ", got.RequestURI, " ", got.Close), "POST /jobs?v=1 true")
	expect.Equal(t, "the body", string(body), "\x00\xff")
	expect.Equal(t, "a proxy is chosen", p.app.transport.Proxy != nil, false)
	for name, want := range map[string]string{
		"Fairlead-Key": "a%2Bb%20c", "Fairlead-Id": "100%25-%E6%9D%B1", "Fairlead-Kind": "c%2B%2B", "Fairlead-Lock": "doc%2F1", "Fairlead-Lock-Limit": "2",
		"Fairlead-Header-Region": "%C3%A9", "Fairlead-Encoding": "percent", "Fairlead-Queue": "default", "Fairlead-Attempt": "1", "Fairlead-Cost": "9",
		"Fairlead-Secret": testSecret, "Content-Type": "application/ld+json", "Accept": "application/json, */*;q=0.1", "Accept-Encoding": "",
	} {
		expect.Equal(t, name, got.Header.Get(name), want)
	}
}

func TestAJobThatCannotBeARequestIsNotSent(t *testing.T) {
	address := serve(t, answeringPings(func(http.ResponseWriter, *http.Request) { t.Error("the app has got a job") }))
	got, _ := postOne(t, newTestPoster(t, t.Context(), address, io.Discard), client.Message{Kind: pingKind})
	expect.Equal(t, "a job that looks like a ping", got, []api.Settlement{{Result: api.Reject, Reason: errPingKind.Error()}})

	_, err := jobHeader(&client.Message{Headers: map[string]string{"a b": "c"}})
	expect.Equal(t, "an invalid header", fmt.Sprint(err), `the job's header "Fairlead-Header-a b" cannot be sent over HTTP`)
}

// brokenConn is a connection that the app has closed before it got a byte.
type brokenConn struct{ net.Conn }

func (brokenConn) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestAJobOfWhichNoByteWasSentGoesBackUnspent(t *testing.T) {
	for name, breaking := range map[string]func(net.Conn) (net.Conn, error){
		"refused": func(c net.Conn) (net.Conn, error) { return nil, cmp.Or(c.Close(), error(syscall.ECONNREFUSED)) },
		"closed":  func(c net.Conn) (net.Conn, error) { return brokenConn{c}, nil },
	} {
		t.Run(name, func(t *testing.T) {
			var attempts output
			p := newTestPoster(t, t.Context(), serve(t, answeringPings(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(&attempts, r.Header.Get(api.HeaderAttempt))
				w.Header().Set(headerResult, "done")
			})), io.Discard)
			var isPing, broken atomic.Bool
			dial, ping := p.app.dial, p.health.ping
			p.health.ping = func(ctx context.Context) (int, error) {
				isPing.Store(true)
				defer isPing.Store(false)
				return ping(ctx)
			}
			p.app.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				c, err := dial(ctx, network, address)
				if err == nil && !isPing.Load() && !broken.Swap(true) {
					return breaking(c)
				}
				return c, err
			}
			got, _ := postOne(t, p, client.Message{Cost: 9}) // the limit of one job does not count the first delivery
			got[0].Reason, _, _ = strings.Cut(got[0].Reason, ":")
			expect.Equal(t, "the settlements", got, []api.Settlement{{Result: api.Snooze, Delay: "0s", Reason: "the job was not sent", Cost: new(int64(0))}, {Result: api.Ack}})
			expect.Equal(t, "the attempts that the app saw", attempts.String(), "1")
			expect.Equal(t, "the summary", p.Summary(), Summary{Acked: 1, Unsent: 1})
		})
	}
}

func TestAJobThatTheAppMayHaveReadIsNotRepeated(t *testing.T) {
	var requests atomic.Int64
	address := serve(t, answeringPings(func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		panic(http.ErrAbortHandler)
	}))
	got, _ := postOne(t, newTestPoster(t, t.Context(), address, io.Discard), client.Message{})
	expect.Equal(t, "the settlements", got, []api.Settlement{{Result: api.Nack, Reason: "the app has not answered: EOF"}})
	expect.Equal(t, "the requests", requests.Load(), 1)
}

func TestAKillClosesTheRequestAndReturnsTheJob(t *testing.T) {
	killed, kill := context.WithCancel(t.Context())
	defer kill()
	p := newTestPoster(t, killed, serve(t, answeringPings(func(_ http.ResponseWriter, r *http.Request) {
		kill()
		<-r.Context().Done()
	})), io.Discard)
	got, _ := postOne(t, p, client.Message{})
	expect.Equal(t, "the settlements", got, []api.Settlement{{Result: api.Nack, Delay: "0s", Reason: "its worker was stopped"}})
}

func TestInvalidAddressesAndSecretsAreRefused(t *testing.T) {
	for address, isValid := range map[string]bool{
		"http://127.0.0.1:1": true, "https://app/jobs": true, "unix:///a:b/s:/": true,
		"": false, "127.0.0.1:1/jobs": false, "http://": false, "http://:80": false, "ftp://app": false, "unix:///s": false, "unix://:/jobs": false,
	} {
		_, err := newEndpoint(address, Secret{testSecret})
		expect.Equal(t, address, err == nil, isValid)
	}
	for text, isValid := range map[string]bool{
		strings.Repeat("a", 15): false, strings.Repeat("a", 16): true, strings.Repeat("a", maxSecret): true, strings.Repeat("a", maxSecret+1): false,
		testSecret + "\n": true, testSecret + "+": false, testSecret + "\nx": false,
	} {
		_, err := ParseSecret("the test", text)
		expect.Equal(t, text, err == nil, isValid)
	}
}
