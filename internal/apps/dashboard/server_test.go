package dashboard

import (
	"context"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/overview"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type fakeOverviews struct{ Overviews }

func (fakeOverviews) Snapshot(context.Context) (*overview.Snapshot, error) {
	return &overview.Snapshot{Overview: &api.Overview{Problem: "<b>", Queues: []api.QueueOverview{}}}, nil
}

func (fakeOverviews) History() map[string][]api.Moment {
	return map[string][]api.Moment{"orders": {{Waiting: 17}}}
}

// anonymous provides settings that admit every visitor.
type anonymous struct{}

func (anonymous) Settings() *config.Config {
	return &config.Config{Dashboard: config.Dashboard{Anonymous: true}}
}

func serve(t *testing.T, address string) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := Start(l, Options{Address: address, Settings: anonymous{}, Overviews: fakeOverviews{}, Logger: hclog.NewNullLogger()})
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		for range 2 {
			if err := s.Stop(ctx); err != nil {
				t.Errorf("stop: %v", err)
			}
		}
	})
	return s
}

func request(t *testing.T, s *Server, method, path, host string) (int, string, http.Header) {
	t.Helper()
	r, err := http.NewRequest(method, strings.TrimSuffix(s.URL(), "/")+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if host != "" {
		r.Host = host
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(body), answer.Header
}

func TestPaths(t *testing.T) {
	s := serve(t, "127.0.0.1:9465")
	for _, c := range []struct {
		method, path string
		status       int
		kind, part   string
	}{
		{"GET", "/", 200, "text/html; charset=utf-8", "<title>Fairlead</title>"},
		{"GET", "/app.js", 200, "text/javascript; charset=utf-8", "fetch("},
		{"GET", "/acts.js", 200, "text/javascript; charset=utf-8", "fetch("},
		{"GET", "/words.js", 200, "text/javascript; charset=utf-8", "createElement"},
		{"GET", "/app.css", 200, "text/css; charset=utf-8", "prefers-color-scheme: dark"},
		{"GET", "/icon.svg", 200, "image/svg+xml", "<svg"},
		{"HEAD", "/", 200, "text/html; charset=utf-8", ""},
		{"GET", "/overview", 200, "application/json", `"problem":"`},
		{"GET", "/history", 200, "application/json", `{"orders":[{"at":`},
		{"GET", "/index.html", 404, "text/plain; charset=utf-8", "no such page"},
		{"GET", "/queues/orders/jobs/17", 200, "text/html; charset=utf-8", "<title>Fairlead</title>"},
		{"GET", "/queues/orders/tenant?key=..", 200, "text/html; charset=utf-8", "<title>Fairlead</title>"},
		{"GET", "/third_party/uplot/LICENSE.txt", 200, "text/plain; charset=utf-8", "MIT"},
		{"GET", "/third_party", 404, "text/plain; charset=utf-8", "no such page"},
		{"GET", "/page/app.js", 404, "text/plain; charset=utf-8", ""},
		{"GET", "/v1/status", 404, "text/plain; charset=utf-8", ""},
		{"POST", "/", 405, "text/plain; charset=utf-8", "read-only"},
		{"PUT", "/overview", 405, "text/plain; charset=utf-8", "read-only"},
		{"DELETE", "/app.js", 405, "text/plain; charset=utf-8", "read-only"},
	} {
		status, body, h := request(t, s, c.method, c.path, "")
		if status != c.status || h.Get("Content-Type") != c.kind || !strings.Contains(body, c.part) {
			t.Errorf("%s %s: %d %s %.80q", c.method, c.path, status, h.Get("Content-Type"), body)
		}
		if c.method == "HEAD" && body != "" {
			t.Errorf("HEAD %s has a body", c.path)
		}
		csp := h.Get("Content-Security-Policy")
		if !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") || strings.Contains(csp, "http") ||
			h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Cache-Control") != "no-store" {
			t.Errorf("%s %s: headers %v", c.method, c.path, h)
		}
	}
}

// The page is what its policy says: no code or style inside of the HTML, nothing from elsewhere, and nothing is made HTML of.
func TestThePageKeepsItsPolicy(t *testing.T) {
	list, err := fs.Glob(files, "page/*.*")
	views, _ := fs.Glob(files, "page/views/*")
	list = append(list, views...)
	if err != nil || len(list) < 6 {
		t.Fatalf("%q, %v", list, err)
	}
	for _, file := range list {
		data, err := files.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.ReplaceAll(string(data), "http://www.w3.org/2000/svg", "")
		text = strings.ReplaceAll(text, "/** @import {", "") // a JSDoc type, which loads nothing
		for _, no := range []string{"http://", "https://", "innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "new Function", " style=\"", " onclick", "@import"} {
			if strings.Contains(text, no) {
				t.Errorf("%s has %q", file, no)
			}
		}
	}
}

func TestHosts(t *testing.T) {
	for _, c := range []struct {
		address string
		yes, no []string
	}{
		{"127.0.0.1:9465",
			[]string{"localhost:9465", "127.0.0.1:9465", "127.0.0.1", "127.1.2.3:80", "[::1]:9465", "[::1]", "LOCALHOST", "localhost.:1", "fairlead.localhost:9465", "[::ffff:127.0.0.1]:1"},
			[]string{"", "evil.example", "evil.example:9465", "localhost.evil.example", "127.0.0.1.evil.example", "10.0.0.5:9465", "0.0.0.0:9465", "evil-localhost", "[::2]:9465", "2130706433"}},
		{"dash.internal:80", []string{"dash.internal", "DASH.internal:80", "dash.internal.:80", "localhost"}, []string{"internal", "x.dash.internal", "10.0.0.5"}},
		{"10.0.0.5:9465", []string{"10.0.0.5:9465", "localhost:1"}, []string{"10.0.0.6:9465", "evil.example"}},
		{":9465", []string{"10.0.0.5:9465", "[2001:db8::1]:9465", "localhost:1", "127.0.0.1"}, []string{"evil.example:9465", "pod.default.svc", ""}},
		{"0.0.0.0:9465", []string{"192.168.1.4:9465"}, []string{"evil.example"}},
	} {
		h := newAllowedHosts(c.address)
		for _, host := range c.yes {
			if !h.allows(host) {
				t.Errorf("at %s, %q is refused", c.address, host)
			}
		}
		for _, host := range c.no {
			if h.allows(host) {
				t.Errorf("at %s, %q is allowed", c.address, host)
			}
		}
	}
	s := serve(t, "127.0.0.1:9465")
	for _, path := range []string{"/", "/app.js", "/overview", "/history", "/jobs", "/tenant"} {
		status, body, _ := request(t, s, "GET", path, "evil.example:9465")
		if status != http.StatusMisdirectedRequest || !strings.Contains(body, "listen.dashboard_http") {
			t.Errorf("%s under a foreign name: %d %s", path, status, body)
		}
	}
}
