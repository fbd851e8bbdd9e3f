package dashboard

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAStrangerReadsOnlyHowToSignIn(t *testing.T) {
	p := newProxyRig()
	for name, headers := range map[string][]string{
		"nothing":            nil,
		"a name":             {"X-User", "olga"},
		"a wrong secret":     {"X-User", "olga", proxySecretHeader, proxyKey[1:]},
		"an expired session": {"Cookie", "fairlead-=" + p.handler.sessions.issue(-time.Second)},
	} {
		advice := howToSignIn
		if name == "an expired session" {
			advice = signedOut
		}
		for _, path := range []string{
			"/overview", "/history", "/workers", "/tenant?queue=orders&key=acme", "/profile?queue=orders&key=acme", "/jobs?queue=orders&seq=17", "/v1/queues/orders/dead",
			"/schedules?queue=orders", "/suggestions?queue=orders&text=a",
		} {
			for _, root := range []string{publicRoot, "http://localhost"} {
				if w := p.call("GET", root+path, headers...); w.Code != http.StatusForbidden || w.Body.String() != advice+"\n" {
					t.Errorf("%s with %s: %d %s", root+path, name, w.Code, w.Body)
				}
			}
		}
		if page := p.call("GET", publicRoot+"/", headers...).Body.String(); !strings.Contains(page, "fairlead dashboard") {
			t.Errorf("with %s, the page does not say how to sign in:\n%s", name, page)
		}
	}
	p.config.Dashboard.ProxySecret = ""
	if w := p.call("GET", publicRoot+"/overview", proxySecretHeader, ""); w.Code != http.StatusForbidden {
		t.Errorf("an empty secret gets %d", w.Code)
	}
}

func TestTheWaysIn(t *testing.T) {
	for name, enter := range map[string]func(*proxyRig) []string{
		"a session": func(p *proxyRig) []string {
			return []string{"Cookie", "fairlead-=" + p.handler.sessions.issue(time.Hour)}
		},
		"a named user":        func(*proxyRig) []string { return namedUser("vera") },
		"the secret alone":    func(*proxyRig) []string { return []string{proxySecretHeader, proxyKey} },
		"dashboard.anonymous": func(p *proxyRig) []string { p.config.Dashboard.Anonymous = true; return nil },
	} {
		p := newProxyRig()
		headers := enter(p)
		for _, path := range []string{"/", "/overview", "/jobs?queue=orders&seq=17"} {
			if w := p.call("GET", publicRoot+path, headers...); w.Code != http.StatusOK || strings.Contains(w.Body.String(), howToSignIn) {
				t.Errorf("%s with %s: %d %s", path, name, w.Code, w.Body)
			}
		}
	}
}

func TestOnlyAnOperatorSearchesInPayloadsAndTheLogLacksTheText(t *testing.T) {
	for user, want := range map[string]int{"olga": http.StatusOK, "vera": http.StatusForbidden} {
		for _, path := range []string{"jobs/search", "dead/search", "dead/summary"} {
			p := newProxyRig()
			r, w := httptest.NewRequest("POST", publicRoot+"/v1/queues/orders/"+path, strings.NewReader(`{"contains":"Miller"}`)), httptest.NewRecorder()
			r.Header.Set("X-User", user)
			r.Header.Set(proxySecretHeader, proxyKey)
			p.handler.ServeHTTP(w, r)
			if log := p.log.String(); w.Code != want || !strings.Contains(log, user) || strings.Contains(log, "Miller") {
				t.Errorf("%s by %s: %d, and the log has %s", path, user, w.Code, log)
			}
		}
	}
	if w := newProxyRig().call("GET", publicRoot+"/kept?queue=orders&seq=17", namedUser("vera")...); w.Code != http.StatusForbidden {
		t.Errorf("a viewer's question about a payload gets %d", w.Code)
	}
}
