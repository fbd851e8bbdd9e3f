package dashboard

import (
	"cmp"
	"crypto/subtle"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/config"
)

const (
	// proxySecretHeader proves that a request comes from the proxy. A loopback address does not, because apps share it.
	proxySecretHeader = "Fairlead-Proxy-Secret"
	// userHeader is the response header that tells the page the visitor's name, percent-encoded.
	userHeader = "Fairlead-User"
	// linkUser stands for an operator who has opened a sign-in link, and whom no proxy names.
	linkUser = "sign-in link"
	// signInHeader is the response header that tells the page that the agent has refused it, and not a proxy.
	signInHeader = "Fairlead-Sign-In"
	// signedOutHeader is the response header that tells the page that its browser had a session, which has ended.
	// Its value is signedOut.
	signedOutHeader = "Fairlead-Signed-Out"
	// signedOut is the advice for a browser whose session has ended.
	signedOut = "You are signed out, because the agent has restarted or 12 hours have passed. " +
		`To sign in again, run "fairlead dashboard" where the agent runs, and open the link that it prints.`
	// howToSignIn is the advice for any other visitor who is not admitted.
	howToSignIn = `To sign in, run "fairlead dashboard" where the agent runs, and open the link that it prints. ` +
		"A proxy must send dashboard.proxy_secret. To let everyone see tenants and job ids, set dashboard.anonymous: true."
)

// visitor is the sender of a request. The zero value is anonymous, and sees nothing of a job's content.
type visitor struct {
	name     string
	operator bool // may read payloads, output and progress, and take actions
}

// signedIn reports whether the visitor is a viewer or an operator. Both may read errors.
func (v visitor) signedIn() bool { return v.name != "" }

// identify returns the sender of a request, according to the proxy's headers and the session cookie.
func (h *handler) identify(r *http.Request) visitor {
	settings := h.proxySettings()
	name := proxyUser(r, settings)
	if h.hasSession(r) {
		return visitor{name: cmp.Or(name, linkUser), operator: true}
	}
	return visitor{name: name, operator: name != "" && slices.Contains(settings.Operators, name)}
}

// admits reports whether the sender of a request may see any of the agent's data. A loopback address is not enough,
// because all users and apps of the host share it.
func (h *handler) admits(r *http.Request) bool {
	settings := h.proxySettings()
	return settings.Anonymous || h.hasSession(r) || hasProxySecret(r, settings)
}

// hadSession reports whether a request without a valid session still has the cookie of one.
func hadSession(r *http.Request) bool {
	_, err := r.Cookie(cookieName(r))
	return err == nil
}

// signInAdvice returns all that a visitor who is not admitted gets to read.
func signInAdvice(r *http.Request) string {
	if hadSession(r) {
		return signedOut
	}
	return howToSignIn
}

// askToSignIn responds to a request that is not admitted.
func askToSignIn(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(signInHeader, "required")
	http.Error(w, signInAdvice(r), http.StatusForbidden)
}

func hasProxySecret(r *http.Request, s config.Dashboard) bool {
	return s.ProxySecret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(proxySecretHeader)), []byte(s.ProxySecret)) == 1
}

// proxyUser returns the user whom the proxy names, or "" if the request lacks the proxy's secret. A repeated header
// names nobody, because the proxy may have appended its value to one that the browser sent.
func proxyUser(r *http.Request, s config.Dashboard) string {
	names := r.Header.Values(s.UserHeader)
	if len(names) != 1 || !hasProxySecret(r, s) {
		return ""
	}
	return names[0]
}
