package dashboard

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/internal/records/controls"
)

// actionRig is a dashboard with an admin handler that notes what it is asked, and browsers.
type actionRig struct {
	*Server
	t     *testing.T
	asked []string
	by    controls.Author // of the last request
	log   bytes.Buffer
}

func newActionRig(t *testing.T) *actionRig {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := &actionRig{t: t}
	a.Server = Start(l, Options{
		Address: "127.0.0.1:9465", Settings: anonymous{}, Overviews: fakeOverviews{}, Queues: fakeJobs{},
		Logger: hclog.New(&hclog.LoggerOptions{Output: &a.log}),
		Admin: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			a.asked = append(a.asked, fmt.Sprintf("%s %s %s", r.Method, r.URL.EscapedPath(), body))
			a.by, _ = controls.AuthorOf(r.Context())
			w.WriteHeader(http.StatusNoContent)
		}),
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := a.Stop(ctx); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	return a
}

// browser returns a client that keeps cookies, and has none yet.
func (a *actionRig) browser() *http.Client {
	jar, _ := cookiejar.New(nil)
	transport := &http.Transport{}
	a.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Jar: jar, Transport: transport}
}

// call sends a request and returns its status. headers are name, value, name, value.
func (a *actionRig) call(browser *http.Client, method, address, body string, headers ...string) int {
	a.t.Helper()
	r, err := http.NewRequest(method, address, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	answer, err := browser.Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	answer.Body.Close()
	return answer.StatusCode
}

func TestWhoOpenedALinkMayAct(t *testing.T) {
	a := newActionRig(t)
	browser, origin := a.browser(), strings.TrimSuffix(a.URL(), "/")
	if status := a.call(browser, "GET", a.Link(), ""); status != 200 {
		t.Fatalf("a new link: %d", status)
	}
	for who, want := range map[*http.Client]string{browser: "yes", a.browser(): ""} {
		answer, err := who.Get(origin + "/overview")
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if got := answer.Header.Get(mayActHeader); got != want {
			t.Errorf("the page is told that it may act: %q, want %q", got, want)
		}
	}
	own := []string{"Origin", origin, "Sec-Fetch-Site", "same-origin"}
	if status := a.call(browser, "POST", origin+"/v1/queues/orders/keys/a%2Fb/pause", "", own...); status != 204 {
		t.Errorf("pause: %d", status)
	}
	if status := a.call(browser, "POST", origin+"/v1/queues/orders/cancel", `{"key":"acme"}`, own...); status != 204 {
		t.Errorf("cancel: %d", status)
	}
	if got := strings.Join(a.asked, "\n"); got != "POST /v1/queues/orders/keys/a%2Fb/pause \nPOST /v1/queues/orders/cancel {\"key\":\"acme\"}" {
		t.Errorf("asked:\n%s", got)
	}
	if a.by.Name != linkUser || !strings.HasPrefix(a.by.Address, "127.0.0.1:") {
		t.Errorf("the admin handler would log the author %+v", a.by)
	}
	// What the page does not need is not passed on: nobody makes new links out of a session.
	for _, path := range []string{"/v1/dashboard", "/v1/drain"} {
		if status := a.call(browser, "POST", origin+path, "", own...); status != http.StatusMethodNotAllowed {
			t.Errorf("%s: %d", path, status)
		}
	}
	if len(a.asked) != 2 {
		t.Errorf("asked %q", a.asked)
	}
}

func TestAReadIsLoggedAsAnAction(t *testing.T) {
	a := newActionRig(t)
	browser := a.browser()
	a.call(browser, "GET", a.Link(), "")
	a.call(browser, "GET", a.URL()+"v1/queues/orders/dead", "")
	a.call(browser, "POST", a.URL()+"v1/queues/orders/jobs/wait", "")
	for _, want := range []string{"an action was requested on the dashboard: address=127.0.0.1:", `method=GET path=/v1/queues/orders/dead body=""`, "/jobs/wait", linkUser} {
		if !strings.Contains(a.log.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, a.log.String())
		}
	}
}

func TestNobodyElseMayAct(t *testing.T) {
	a := newActionRig(t)
	origin := strings.TrimSuffix(a.URL(), "/")
	used, old := a.Link(), a.Link()
	operator := a.browser()
	if status := a.call(operator, "HEAD", used, ""); status != http.StatusForbidden {
		t.Errorf("HEAD of a link: %d", status)
	}
	if status := a.call(operator, "GET", used, ""); status != 200 {
		t.Fatalf("a link after a HEAD: %d", status)
	}
	a.handler.links.expiry[old[strings.LastIndex(old, "/")+1:]] = time.Now().Add(-time.Second)
	stranger := a.browser()
	for name, link := range map[string]string{"a used link": used, "an old link": old, "a guess": origin + "/enter/x", "no secret": origin + "/enter/"} {
		if status := a.call(stranger, "GET", link, ""); status != http.StatusForbidden {
			t.Errorf("%s: %d", name, status)
		}
	}
	expired := a.browser()
	a.call(expired, "GET", a.Link(), "")
	address, _ := url.Parse(a.URL())
	for _, c := range expired.Jar.Cookies(address) {
		a.handler.sessions.expiry[c.Value] = time.Now().Add(-time.Second)
	}
	for _, c := range []struct {
		name    string
		browser *http.Client
		headers []string
	}{
		{"without a session", stranger, nil},
		{"with a guessed cookie", stranger, []string{"Cookie", "fairlead-" + origin[strings.LastIndex(origin, ":")+1:] + "=x"}},
		{"after the session", expired, nil},
		{"from another site", operator, []string{"Origin", "http://evil.example", "Sec-Fetch-Site", "cross-site"}},
		{"from another port", operator, []string{"Origin", "http://127.0.0.1:1", "Sec-Fetch-Site", "same-site"}},
		{"from another origin, in an old browser", operator, []string{"Origin", "http://127.0.0.1:1"}},
	} {
		for _, method := range []string{"POST", "PUT", "DELETE"} {
			if status := a.call(c.browser, method, origin+"/v1/queues/orders/dead/17", "", c.headers...); status != http.StatusForbidden {
				t.Errorf("%s %s: %d", method, c.name, status)
			}
		}
	}
	if status := a.call(stranger, "GET", origin+"/v1/queues/orders/dead/17", ""); status != http.StatusForbidden {
		t.Errorf("a payload without a session: %d", status)
	}
	if len(a.asked) > 0 {
		t.Errorf("asked %q", a.asked)
	}
}

// The cookie is one that no script reads and no other site sends.
func TestTheCookie(t *testing.T) {
	a := newActionRig(t)
	browser := a.browser()
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	answer, err := browser.Get(a.Link())
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	c := answer.Cookies()
	if len(c) != 1 || !c[0].HttpOnly || c[0].SameSite != http.SameSiteStrictMode || c[0].Domain != "" || answer.Header.Get("Location") != "/" {
		t.Errorf("%v, to %s", c, answer.Header.Get("Location"))
	}
}
