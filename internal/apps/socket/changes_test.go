package socket

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/internal/records/controls"
)

func TestChangesAreLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	rig := newRig(t, func(o *Options) { o.Face, o.Logger = Admin, hclog.New(&hclog.LoggerOptions{Output: &log}) })
	for _, c := range []struct{ method, path, body, from, dashboardUser, want string }{
		{"GET", "orders/keys/a/weight", "", "olga", "", ""},
		{"POST", "orders/pause?reason=x", "", "olga", "", `admin socket: by=olga route="POST /v1/queues/orders/pause" status=200 query=reason=x`},
		{"POST", "nope/pause", "", "", "", `by=unknown route="POST /v1/queues/nope/pause" status=404`},
		{"POST", "orders/pause?reason=%FF", "", "a\nb", "", "status=400"},
		{"POST", "orders/pause?reason=" + strings.Repeat("x", 256), "", "", "", "status=200"},
		{"POST", "orders/pause?reason=" + strings.Repeat("x", 257), "", "", "", "status=400"},
		{"POST", "orders/cancel", "{\n\"key\":\"acme\"}", "", "", "acme"},
		{"POST", "orders/resume", "", "omar", "olga", `dashboard: by=olga route="POST /v1/queues/orders/resume" status=200 address=127.0.0.1:1 method=POST path=/v1/queues/orders/resume`},
	} {
		log.Reset()
		r := httptest.NewRequest(c.method, "/v1/queues/"+c.path, strings.NewReader(c.body))
		r.Header.Set("From", c.from)
		if c.dashboardUser != "" {
			r = r.WithContext(controls.WithAuthor(r.Context(), controls.Author{Name: c.dashboardUser, Address: "127.0.0.1:1"}))
		}
		rig.server.ServeHTTP(httptest.NewRecorder(), r)
		if got := log.String(); !strings.Contains(got, c.want) || strings.Count(got, "\n") != min(len(c.want), 1) {
			t.Errorf("%s %s logs %q, want %q", c.method, c.path, got, c.want)
		}
	}
}
