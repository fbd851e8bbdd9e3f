package dashboard

import (
	"embed"
	"encoding/json"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

//go:embed page
var files embed.FS

// contentTypes are the content types of the page's files, which hosts do not agree on.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
	".txt": "text/plain; charset=utf-8",
}

// pagePaths matches the addresses that index.html answers. Its script picks the view: see page/routes.js.
var pagePaths = regexp.MustCompile(`^/(agent|search|queues/[^/]+(/tenant|/delayed|/dead|/jobs(/[0-9]+)?)?)?$`)

// contentSecurityPolicy lets the page load its own files and ask its own server, and nothing else; and nobody may put it into a frame.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// mayActHeader tells the page that its browser opened a link, and may act.
const mayActHeader = "Fairlead-May-Act"

type handler struct {
	Options
	hosts   allowedHosts
	lookups chan struct{} // holds one element for each job lookup under way

	links, sessions secrets
	origin          http.CrossOriginProtection
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", contentSecurityPolicy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cache-Control", "no-store")
	switch {
	case !h.hosts.allows(r.Host):
		http.Error(w, "open the dashboard at the address in listen.dashboard_http, or at localhost through a port-forward", http.StatusMisdirectedRequest)
		return
	case strings.HasPrefix(r.URL.Path, "/v1/queues/"): // the page needs no other calls
		h.forwardAction(w, r)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		header.Set("Allow", "GET, HEAD")
		http.Error(w, "this page is read-only: use GET or HEAD", http.StatusMethodNotAllowed)
		return
	case r.URL.Path == "/overview":
		o, err := h.Overviews.Overview(r.Context())
		if err != nil {
			http.Error(w, "the agent's status is unavailable: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		if h.hasSession(r) {
			header.Set(mayActHeader, "yes")
		} else {
			o = withoutAppData(o)
		}
		writeJSON(w, o)
		return
	case r.URL.Path == "/history":
		writeJSON(w, h.Overviews.History())
		return
	case r.URL.Path == "/tenant" && h.Tenants != nil:
		h.serveTenant(w, r)
		return
	case r.URL.Path == "/profile" && h.Profiles != nil:
		h.serveProfile(w, r)
		return
	case r.URL.Path == "/jobs" && h.Jobs != nil:
		h.serveJobs(w, r)
		return
	}
	if link, ok := strings.CutPrefix(r.URL.Path, enterPath); ok {
		h.signIn(w, r, link)
		return
	}
	serveFile(w, r)
}

// serveFile answers with an embedded file of a known kind, and never lists a folder.
func serveFile(w http.ResponseWriter, r *http.Request) {
	file := "page" + r.URL.Path
	if pagePaths.MatchString(r.URL.Path) {
		file = "page/index.html"
	}
	kind := contentTypes[path.Ext(file)]
	if _, err := fs.Stat(files, file); err != nil || kind == "" || r.URL.Path == "/index.html" {
		http.Error(w, "there is no such page: start at /", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", kind)
	http.ServeFileFS(w, r, files, file)
}

// writeJSON answers with v. A client that is gone is nobody to tell.
func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(v)
}
