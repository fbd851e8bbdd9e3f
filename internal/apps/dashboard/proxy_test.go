package dashboard

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

const (
	publicRoot = "https://ops.example.com/fairlead"
	proxyKey   = "0123456789abcdef"
)

// proxyRig calls a dashboard's handler directly, with the requests that a proxy would send.
type proxyRig struct {
	handler *handler
	config  config.Config
	log     bytes.Buffer
}

func (p *proxyRig) Settings() *config.Config { return &p.config }

func newProxyRig() *proxyRig {
	p := &proxyRig{}
	p.config.Dashboard = config.Dashboard{URL: "https://Ops.example.com:443/fairlead", UserHeader: "x-user", ProxySecret: proxyKey, Operators: []string{"olga"}}
	letters := []api.DeadLetter{{LastError: "secret", Headers: map[string]string{"user": "secret"}}}
	p.handler = &handler{lookups: make(chan struct{}, 1),
		Settings: p, Queues: fakeJobs{}, Logger: hclog.New(&hclog.LoggerOptions{Output: &p.log}),
		Overviews: failingOverviews{shared: &api.Overview{Queues: []api.QueueOverview{{Latest: letters}}}},
		Admin: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				writeJSON(w, api.DeadList{Dead: letters})
			} else {
				io.WriteString(w, r.URL.EscapedPath())
			}
		})}
	return p
}

func (p *proxyRig) call(method, address string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, address, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	p.handler.ServeHTTP(w, r)
	return w
}

func namedUser(name string, more ...string) []string {
	return append([]string{"X-User", name, proxySecretHeader, proxyKey}, more...)
}

func TestRolesBehindAProxy(t *testing.T) {
	p := newProxyRig()
	paths := []string{"/overview", "/jobs?queue=orders&seq=17", "/v1/queues/orders/dead", "/v1/queues/orders/dead/17", "/v1/queues/orders/jobs/dead"}
	for name, c := range map[string]struct {
		headers []string
		shown   [5]int // the number of private values at each path
		status  int    // of an action
	}{
		"operator":     {namedUser("olga"), [5]int{2, 4, 2, 2, 2}, 200},
		"viewer":       {namedUser("vera"), [5]int{1, 2, 1}, 403},
		"another case": {namedUser("Olga"), [5]int{1, 2, 1}, 403},
		"no name":      {namedUser(""), [5]int{}, 403},
		"two names":    {namedUser("olga", "X-User", "vera"), [5]int{}, 403},
		"no secret":    {[]string{"X-User", "olga"}, [5]int{}, 403},
		"wrong secret": {[]string{"X-User", "olga", proxySecretHeader, proxyKey[1:]}, [5]int{}, 403},
	} {
		for i, path := range paths {
			if body := strings.ReplaceAll(p.call("GET", publicRoot+path, c.headers...).Body.String(), howToSignIn, ""); strings.Count(body, "secret") != c.shown[i] {
				t.Errorf("%s at %s: want %d private values in %s", name, path, c.shown[i], body)
			}
		}
		if got := p.call("DELETE", publicRoot+"/v1/queues/orders/dead/summary", c.headers...).Code; got != c.status {
			t.Errorf("%s: an action gets %d, want %d", name, got, c.status)
		}
	}
	if log := p.log.String(); !strings.Contains(log, `by=vera route="DELETE /v1/queues/orders/dead/summary" status=403`) || strings.Contains(log, proxyKey[1:]) {
		t.Errorf("the log must have the refusal, and not the secret:\n%s", log)
	}
}

func TestHostsAndOriginsBehindAProxy(t *testing.T) {
	const path = "/v1/queues/orders/keys/a%2Fb/pause"
	for _, c := range []struct {
		root, origin, site string
		status             int
	}{
		{publicRoot, "https://ops.example.com", "same-origin", 200},
		{"http://127.0.0.1:9465", "https://ops.example.com", "", 200},
		{publicRoot, "http://ops.example.com", "", 403},
		{publicRoot, "https://ops.example.com:8443", "", 403},
		{publicRoot, "https://app.example.com", "same-site", 403},
		{publicRoot, "null", "", 403},
		{"https://app.example.com/fairlead", "https://app.example.com", "same-origin", 421},
	} {
		w := newProxyRig().call("POST", c.root+path, namedUser("olga", "Origin", c.origin, "Sec-Fetch-Site", c.site)...)
		if w.Code != c.status || w.Code == 200 && w.Body.String() != path {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}

func TestLinkBehindAProxy(t *testing.T) {
	p := newProxyRig()
	link := (&Server{handler: p.handler}).Link()
	w := p.call("GET", link)
	c := w.Result().Cookies()
	if !strings.HasPrefix(link, publicRoot+enterPath) || len(c) != 1 || c[0].Path != "/fairlead/" || !c[0].Secure || w.Header().Get("Location") != "/fairlead/" {
		t.Fatalf("%s: %v", link, w.Header())
	}
	if w := p.call("POST", publicRoot+"/v1/queues/orders/pause", "Cookie", c[0].Name+"="+c[0].Value); w.Code != 200 {
		t.Errorf("an action with the session: %d %s", w.Code, w.Body)
	}
	if to := p.call("GET", publicRoot).Header().Get("Location"); to != "/fairlead/" {
		t.Errorf("the prefix without its slash redirects to %q", to)
	}
}
