package socket

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/delivery"
)

// maxProcess bounds the name of a process, in bytes.
const maxProcess = 128

// sessionInPath returns the session about which its worker says something.
func (x *exchange) sessionInPath() (*delivery.Session, error) {
	if s, ok := x.Book.Session(x.names[0]); ok {
		return s, nil
	}
	return nil, unknownSession()
}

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

func (x *exchange) handleSessionBlocked() (any, error) {
	s, err := x.sessionInPath()
	if err != nil {
		return nil, err
	}
	x.Book.Blocked(s)
	x.writeNoContent()
	return nil, nil
}

// handleSession keeps a response open. Its end, whatever ends it, is the end of the session.
func (x *exchange) handleSession() (any, error) {
	process := x.r.Header.Get(api.HeaderProcess)
	if len(process) > maxProcess {
		return nil, newError(api.CodeInvalidHeader, "%s has %d bytes, but the limit is %d", api.HeaderProcess, len(process), maxProcess)
	}
	s := x.Book.OpenSessionOf(process)
	defer x.Book.End(s)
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
		case <-s.Context.Done(): // the book was closed
			return nil, nil
		case <-x.stopping.Done():
			if events = x.Book.Events(s); len(events) == 0 { // the last ones tell running handlers to stop
				return nil, nil
			}
		case <-x.r.Context().Done():
			return nil, nil
		}
	}
}
