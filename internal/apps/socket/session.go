package socket

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// maxProcess limits the length of the process name that a worker sends with its session, in bytes.
const maxProcess = 128

// sessionInPath returns the session whose id is in the request path, or an error if there is no such session.
func (x *exchange) sessionInPath() (*delivery.Session, error) {
	if s, ok := x.Book.Session(x.names[0]); ok {
		return s, nil
	}
	return nil, unknownSession()
}

// handleSessionStop records that the session's worker is stopping on purpose. Its pulls end, and the session's end does not
// count as a crash.
func (x *exchange) handleSessionStop() (any, error) {
	s, err := x.sessionInPath()
	if err != nil {
		return nil, err
	}
	if x.Book.Stopping(s); x.Book.Busy(s) {
		x.Logger.Info("a worker is stopping, and finishes its jobs first")
	}
	x.writeNoContent()
	return nil, nil
}

// handleSessionBlocked records that the worker's process is blocked, and cannot run any handler at the moment.
func (x *exchange) handleSessionBlocked() (any, error) {
	s, err := x.sessionInPath()
	if err != nil {
		return nil, err
	}
	x.Book.Blocked(s)
	x.writeNoContent()
	return nil, nil
}

// handleSession opens a worker session, and streams its events and pings to the client. The session ends when the
// response ends, for whatever reason.
func (x *exchange) handleSession() (any, error) {
	process := x.r.Header.Get(api.HeaderProcess)
	if len(process) > maxProcess {
		return nil, newError(api.CodeInvalidHeader, "%s has %d bytes, but the limit is %d", api.HeaderProcess, len(process), maxProcess)
	}
	host, pid, err := readHostAndPID(x.r.Header)
	if err != nil {
		return nil, err
	}
	s := x.Book.OpenSession(process)
	defer x.Book.End(s)
	x.Book.Identify(s, host, pid)
	if process != "" {
		x.w.Header().Set(api.HeaderProcess, process)
	}
	x.writeHeader(http.StatusOK, api.TypeNDJSON, -1)
	ping := time.NewTicker(x.limits.pingInterval)
	defer ping.Stop()
	draining := x.Draining
	out := json.NewEncoder(x.w)
	for events := []api.Event{{Session: s.ID}}; ; {
		for _, e := range events {
			if out.Encode(e) != nil {
				return nil, nil // the client is gone
			}
		}
		if x.rc.Flush() != nil {
			return nil, nil
		}
		select {
		case <-ping.C:
			events = []api.Event{{Event: "ping"}}
		case <-s.Signal:
			events = x.Book.Events(s)
		case <-draining:
			draining = nil
			events = []api.Event{{Event: "draining"}}
		case <-s.Context.Done(): // the delivery registry was closed
			return nil, nil
		case <-x.stopping.Done():
			if events = x.Book.Events(s); len(events) == 0 { // send the last events, which tell running handlers to stop
				return nil, nil
			}
		case <-x.r.Context().Done():
			return nil, nil
		}
	}
}
