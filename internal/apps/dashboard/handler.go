package dashboard

import (
	"embed"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

//go:embed page
var files embed.FS

// indexPage is the HTML of every view. The paths in its attributes get the prefix of dashboard.url.
//
//go:embed page/index.html
var indexPage string

// placeholder is the text that indexPage shows until its script has data.
const placeholder = "Waiting for the agent's first numbers…"

// contentTypes maps the extensions of the embedded files to their content types. It is hard-coded, because the MIME
// tables of hosts differ.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
	".txt": "text/plain; charset=utf-8",
}

// pagePaths matches the URL paths that are served with index.html. The page's script chooses the view; see
// page/routes.js.
var pagePaths = regexp.MustCompile(`^/(agent|search|queues/[^/]+(/tenant|/delayed|/dead|/jobs(/[0-9]+)?)?)?$`)

// contentSecurityPolicy allows the page to load files and make requests only from its own origin. It also forbids
// embedding the page in a frame.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// mayActHeader is the response header that tells the page that the browser has signed in, and may perform operator
// actions.
const mayActHeader = "Fairlead-May-Act"

type handler struct {
	Options
	hosts   allowedHosts
	lookups chan struct{} // a semaphore that limits concurrent lookups

	links, sessions secrets
	origin          http.CrossOriginProtection
}

// route sets the security headers and checks the Host header. It then routes the request to an operator action, a
// JSON endpoint, the sign-in or a static file. The first two are only for visitors that it admits.
func (h *handler) route(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", contentSecurityPolicy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cache-Control", "no-store")
	isAction, serveData := strings.HasPrefix(r.URL.Path, "/v1/queues/"), h.dataRoute(r.URL.Path) // the page needs no other admin routes
	switch {
	case !h.allowsHost(r.Host):
		http.Error(w, "open the dashboard at the address in listen.dashboard_http or dashboard.url, or at localhost through a port-forward", http.StatusMisdirectedRequest)
	case (isAction || serveData != nil) && !h.admits(r):
		askToSignIn(w, r)
	case isAction:
		h.forwardAction(w, r)
	case r.Method == http.MethodPost && (r.URL.Path == "/jobs" || r.URL.Path == "/schedules" || r.URL.Path == "/suggestions"): // a search
		serveData(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		header.Set("Allow", "GET, HEAD")
		http.Error(w, "this page is read-only: use GET or HEAD", http.StatusMethodNotAllowed)
	case serveData != nil:
		serveData(w, r)
	case strings.HasPrefix(r.URL.Path, enterPath):
		h.signIn(w, r, strings.TrimPrefix(r.URL.Path, enterPath))
	default:
		h.serveFile(w, r)
	}
}

// dataRoute returns the handler of the JSON endpoint at a path, or nil if there is none.
func (h *handler) dataRoute(urlPath string) http.HandlerFunc {
	switch urlPath {
	case "/overview":
		return h.serveOverview
	case "/history":
		return func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, h.Overviews.History()) }
	case "/workers":
		return func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, h.Workers.Workers()) }
	case "/tenant":
		return h.serveTenant
	case "/profile":
		return h.limited(h.findProfile)
	case "/schedules":
		return h.limited(h.findSchedules)
	case "/suggestions":
		return h.limited(h.suggestTenants)
	case "/kept":
		return h.limited(h.findKeptPayload)
	case "/jobs":
		return h.limited(h.findJobPage)
	}
	return nil
}

// serveOverview responds with the overview, and tells the page who its visitor is.
func (h *handler) serveOverview(w http.ResponseWriter, r *http.Request) {
	shared, err := h.Overviews.Snapshot(r.Context())
	if err != nil {
		http.Error(w, "the agent's status is unavailable: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	o, who := *shared, h.identify(r)
	if who.signedIn() {
		w.Header().Set(userHeader, url.PathEscape(strings.ToValidUTF8(who.name, "?")))
	}
	if who.operator {
		w.Header().Set(mayActHeader, "yes")
	} else {
		o.Overview = withoutAppData(o.Overview, who)
		if hadSession(r) {
			w.Header().Set(signedOutHeader, signedOut)
		}
	}
	writeJSON(w, o)
}

// serveFile serves an embedded file of the page, if it has a known content type. It never lists a directory.
//
// The files have no data, so everyone gets them. A browser that follows a link from another site sends its session only
// with the requests that the page then makes.
func (h *handler) serveFile(w http.ResponseWriter, r *http.Request) {
	file := "page" + r.URL.Path
	if pagePaths.MatchString(r.URL.Path) {
		w.Header().Set("Content-Type", contentTypes[".html"])
		page := strings.ReplaceAll(indexPage, `="/`, `="`+h.publicURL().Path+"/")
		if !h.admits(r) {
			page = strings.Replace(page, placeholder, signInAdvice(r), 1)
		}
		_, _ = io.WriteString(w, page)
		return
	}
	kind := contentTypes[path.Ext(file)]
	if _, err := fs.Stat(files, file); err != nil || kind == "" || r.URL.Path == "/index.html" {
		http.Error(w, "there is no such page: start at /", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", kind)
	http.ServeFileFS(w, r, files, file)
}

// writeJSON writes v as a JSON response. It ignores write errors, which mean that the client is gone.
func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(v)
}
