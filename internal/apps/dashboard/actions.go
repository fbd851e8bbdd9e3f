package dashboard

import (
	"bytes"
	"crypto/rand"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/safetext"
	"github.com/fairlead/fairlead/internal/records/controls"
)

const (
	// linkTTL is how long a sign-in link stays valid.
	linkTTL = 5 * time.Minute
	// sessionTTL is how long a browser may perform operator actions after it has signed in.
	sessionTTL = 12 * time.Hour
	// actionTimeout is the write deadline for the response to an operator action. It is long because an action can
	// retry hundreds of dead letters. It does not cancel the action.
	actionTimeout = time.Minute
	// enterPath is the path prefix of sign-in links. The secret follows it.
	enterPath = "/enter/"
	// maxActionBody limits the request body of an operator action, in bytes.
	maxActionBody = 64 << 10
)

// secrets is a set of random bearer tokens, each with an expiry time. They are kept only in memory, so a restart of the
// agent invalidates them. The zero value is an empty set. It is safe for concurrent use.
type secrets struct {
	mu     sync.Mutex
	expiry map[string]time.Time
}

// issue returns a new secret that is valid for ttl. It also removes expired secrets.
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

// valid reports whether text is an issued secret that has not expired.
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

// cookieName returns the name of the session cookie. The name includes the port, because browsers send a host's cookies
// to all of its ports, and another agent may listen on another port.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "fairlead-" + port
}

// hasSession reports whether the request has a valid session cookie, which permits operator actions.
func (h *handler) hasSession(r *http.Request) bool {
	c, err := r.Cookie(cookieName(r))
	return err == nil && h.sessions.valid(c.Value)
}

// signIn redeems the secret of a sign-in link, sets a session cookie, and redirects to the dashboard. It responds with
// 403 if the link is invalid.
func (h *handler) signIn(w http.ResponseWriter, r *http.Request, link string) {
	if r.Method != http.MethodGet || !h.links.redeem(link) { // a HEAD from a link checker must not use up the link
		http.Error(w, "this link has been used or has expired: run fairlead dashboard to get a new link", http.StatusForbidden)
		return
	}
	public := h.publicURL()
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r), Value: h.sessions.issue(sessionTTL), Path: public.Path + "/",
		Secure: public.Scheme == "https", HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
	h.Logger.Info("a browser signed in to the dashboard", "address", r.RemoteAddr)
	http.Redirect(w, r, public.Path+"/", http.StatusSeeOther)
}

// viewerPaths matches the admin routes that a viewer may read: the list and the summary of dead letters.
var viewerPaths = regexp.MustCompile(`^/v1/queues/[^/]+/dead(/summary)?$`)

// waitPath and searchPaths match the admin routes that read with POST. The body of a search can be part of a payload.
var (
	waitPath    = regexp.MustCompile(`^/v1/queues/[^/]+/jobs/wait$`)
	searchPaths = regexp.MustCompile(`^/v1/queues/[^/]+/(jobs/search|dead/search|dead/summary)$`)
)

// refusal returns why a visitor may not send a request to the admin socket's handler, or "" if it is allowed.
func (h *handler) refusal(r *http.Request, who visitor) string {
	switch {
	case !who.signedIn():
		return "this browser has read-only access: open the link that fairlead dashboard prints"
	case !who.operator && (r.Method != http.MethodGet || !viewerPaths.MatchString(r.URL.EscapedPath())):
		return "you have read-only access: only the users in dashboard.operators can read payloads and take actions"
	case !h.allowsOrigin(r):
		return "only the dashboard's own page may make this request"
	}
	return ""
}

// forwardAction forwards a request to the admin socket's handler, which logs each change with the visitor's name. It
// responds with 403 if the visitor may not make the request.
func (h *handler) forwardAction(w http.ResponseWriter, r *http.Request) {
	who := h.identify(r)
	name, route := safetext.Escape(who.name), r.Method+" "+r.URL.EscapedPath()
	if why := h.refusal(r, who); why != "" {
		if who.signedIn() { // anonymous visitors must not be able to fill the log
			h.Logger.Info("the dashboard refused a request", "by", name, "route", route, "status", http.StatusForbidden, "address", r.RemoteAddr)
		}
		http.Error(w, why, http.StatusForbidden)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxActionBody))
	if err != nil {
		http.Error(w, "the body is too long or incomplete", http.StatusBadRequest)
		return
	}
	h.logRead(r, name, body)
	r = r.WithContext(controls.WithAuthor(r.Context(), controls.Author{Name: who.name, Address: r.RemoteAddr}))
	r.Body = io.NopCloser(bytes.NewReader(body))
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // the body has been read, so the read timeout must not cancel the action
	_ = control.SetWriteDeadline(time.Now().Add(actionTimeout))
	if !who.operator && strings.HasSuffix(r.URL.Path, "/dead") {
		h.serveDeadWithoutContent(w, r)
		return
	}
	h.Admin.ServeHTTP(w, r)
}

// logRead logs a request that only reads, because the admin socket's handler logs only changes.
func (h *handler) logRead(r *http.Request, user string, body []byte) {
	switch path := r.URL.EscapedPath(); {
	case r.Method == http.MethodPost && searchPaths.MatchString(path):
		body = []byte("(hidden)")
	case r.Method != http.MethodGet && !waitPath.MatchString(path):
		return
	}
	h.Logger.Info("an action was requested on the dashboard", "address", r.RemoteAddr, "method", r.Method, "path", r.URL.EscapedPath(), "body", string(body), "user", user)
}
