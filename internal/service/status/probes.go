package status

import (
	"net/http"
	"time"

	"github.com/fairlead/fairlead/internal/base/tcp"
)

// This file answers the requests of orchestrators and monitoring systems.
//
// It guarantees this:
//
//   - No request changes anything.
//   - /livez depends neither on NATS nor on the agent's locks, so an outage does not get the agent restarted.
//
// Its limits:
//
//   - The address has no authentication. [ProbeBounds] only limit what its clients can use.

// ProbeBounds limits the connections, header size and request times of the probe server, which has no authentication.
var ProbeBounds = tcp.Bounds{Connections: 64, HeaderBytes: 8 << 10, Request: 5 * time.Second, Answer: 30 * time.Second, Idle: 15 * time.Second}

// ProbeHandler returns the handler for /livez, /readyz and /metrics. /readyz fails while ready returns an error, and
// /metrics fails until started is closed.
func ProbeHandler(started <-chan struct{}, ready func() error, metrics http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		say := func(status int, line string) {
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, line, status) // also used for 200, since it writes a plain-text line
		}
		switch {
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			say(http.StatusMethodNotAllowed, "this address is read-only: use GET or HEAD")
		case r.URL.Path == "/livez":
			say(http.StatusOK, "ok")
		case r.URL.Path == "/readyz":
			if err := ready(); err != nil {
				say(http.StatusServiceUnavailable, "not ready: "+err.Error())
				return
			}
			say(http.StatusOK, "ok")
		case r.URL.Path == "/metrics":
			select {
			case <-started:
				metrics.ServeHTTP(w, r)
			default:
				say(http.StatusServiceUnavailable, "the agent is starting")
			}
		default:
			say(http.StatusNotFound, "this address serves /livez, /readyz and /metrics")
		}
	})
}
