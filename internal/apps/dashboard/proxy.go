package dashboard

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/config"
)

// Settings provides the agent's current configuration, which a reload replaces. It is safe for concurrent use.
type Settings interface {
	Settings() *config.Config
}

func (h *handler) proxySettings() config.Dashboard { return h.Settings.Settings().Dashboard }

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// publicURL returns dashboard.url with the host as a browser sends it, and without a trailing slash. Its Path is
// therefore the prefix of all routes. All fields are empty without that setting.
func (h *handler) publicURL() *url.URL {
	u, err := url.Parse(strings.TrimSuffix(h.proxySettings().URL, "/"))
	if err != nil { // package config refuses such a URL
		return &url.URL{}
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), defaultPorts[u.Scheme])
	return u
}

// ServeHTTP removes the path prefix of dashboard.url, and serves the request. It also serves paths without the prefix,
// which come through a port-forward, or from a proxy that has removed it.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch prefix := h.publicURL().Path; {
	case prefix != "" && r.URL.Path == prefix:
		http.Redirect(w, r, prefix+"/", http.StatusFound)
	case strings.HasPrefix(r.URL.Path, prefix+"/"):
		http.StripPrefix(prefix, http.HandlerFunc(h.route)).ServeHTTP(w, r)
	default:
		h.route(w, r)
	}
}

// allowsHost reports whether a request's Host header names the listen address, a loopback host, or dashboard.url.
func (h *handler) allowsHost(host string) bool {
	public := allowedHosts{configured: normalizeHost(h.publicURL().Hostname())}
	return h.hosts.allows(host) || public.allows(host)
}

// allowsOrigin reports whether a request only reads, or does not come from a page of another origin.
func (h *handler) allowsOrigin(r *http.Request) bool {
	// Without Sec-Fetch-Site, the standard check compares Origin with Host. That ignores the scheme, and fails if the
	// proxy has replaced the Host.
	public, origin := h.publicURL(), r.Header.Get("Origin")
	if _, host, _ := strings.Cut(origin, "://"); host != "" && host == public.Host && r.Header.Get("Sec-Fetch-Site") == "" {
		return origin == public.Scheme+"://"+host
	}
	return h.origin.Check(r) == nil
}
