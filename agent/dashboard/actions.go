package dashboard

import (
	"bytes"
	"crypto/rand"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// linkTTL is how long a link can be opened.
	linkTTL = 5 * time.Minute
	// sessionTTL is how long the browser that opened it may act.
	sessionTTL = 12 * time.Hour
	// actionTimeout is for one act and its answer: it can put hundreds of dead letters back.
	actionTimeout = time.Minute
	// enterPath is where links lead to; the secret follows it.
	enterPath = "/enter/"
	// maxActionBody is how long the body of an act may be, in bytes.
	maxActionBody = 64 << 10
)

// secrets are random texts, each good until its time. Who has one may do what it stands for. They are kept in memory only, so an agent that
// was started again knows none. The zero value has none; it is safe for several goroutines.
type secrets struct {
	mu     sync.Mutex
	expiry map[string]time.Time
}

// issue returns a new secret, and removes expired ones.
func (s *secrets) issue(ttl time.Duration) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.expiry, func(_ string, until time.Time) bool { return until.Before(now) })
	if s.expiry == nil {
		s.expiry = map[string]time.Time{}
	}
	text := rand.Text()
	s.expiry[text] = now.Add(ttl)
	return text
}

// valid reports whether a secret is good now.
func (s *secrets) valid(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.expiry[text])
}

// redeem reports whether a secret is valid, and invalidates it.
func (s *secrets) redeem(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.expiry, text)
	return time.Now().Before(s.expiry[text])
}

// cookieName names the cookie of a session. Browsers send a host's cookies to all its ports, and behind another port can be another agent.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "fairlead-" + port
}

// hasSession reports whether a request comes from a browser that has opened a link.
func (h *handler) hasSession(r *http.Request) bool {
	c, err := r.Cookie(cookieName(r))
	return err == nil && h.sessions.valid(c.Value)
}

// signIn gives the browser that opens a link its session, and shows it the page.
func (h *handler) signIn(w http.ResponseWriter, r *http.Request, link string) {
	if r.Method != http.MethodGet || !h.links.redeem(link) { // HEAD is for programs that look at links
		http.Error(w, "this link has been used or has expired: run fairlead dashboard to get a new link", http.StatusForbidden)
		return
	}
	http.SetCookie(w, &http.Cookie{Name: cookieName(r), Value: h.sessions.issue(sessionTTL), Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
	h.Logger.Info("a browser signed in to the dashboard", "address", r.RemoteAddr)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// forwardAction passes a request on to the admin socket's handler, when it comes from the page itself, in a browser with a session.
func (h *handler) forwardAction(w http.ResponseWriter, r *http.Request) {
	if !h.hasSession(r) {
		http.Error(w, "this browser has read-only access: open the link that fairlead dashboard prints", http.StatusForbidden)
		return
	}
	if err := h.origin.Check(r); err != nil {
		http.Error(w, "only the dashboard's own page may make this request", http.StatusForbidden)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxActionBody))
	if err != nil {
		http.Error(w, "the body is too long or incomplete", http.StatusBadRequest)
		return
	}
	h.Logger.Info("an action was requested on the dashboard", "address", r.RemoteAddr, "method", r.Method, "path", r.URL.EscapedPath(), "body", string(body))
	r.Body = io.NopCloser(bytes.NewReader(body))
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // the request has been read; what it was given for that must not end it
	_ = control.SetWriteDeadline(time.Now().Add(actionTimeout))
	h.Admin.ServeHTTP(w, r)
}
