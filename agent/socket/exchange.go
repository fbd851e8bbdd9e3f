package socket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/safetext"
)

// exchange is one request and its answer.
type exchange struct {
	*Server
	w             http.ResponseWriter
	r             *http.Request
	rc            *http.ResponseController
	names         []string      // in the path, decoded
	queue         *config.Queue // the one in the path
	key           *string       // the tenant key in the path; nil: the call has none
	query         parameters
	bodyBytes     int64 // bytes of the body that count as being in memory
	headerWritten bool  // the answer's head was written
	bodyFinished  bool  // no more of the body will come

	overflow      bool   // it counts among the guests
	releaseBudget func() // returns its part of a budget; nil: it has none

	compress bool // the publisher asks for compression
}

// errNoPeer is what is known of the peer of a request that did not come over the socket.
var errNoPeer = errors.New("the caller's user is unknown, because the request did not arrive on a socket")

// ServeHTTP answers one request. Those that do not come over the socket are answered too: who passes them on has looked at who asks.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &exchange{Server: s, w: w, r: r, rc: http.NewResponseController(w)}
	defer x.releaseAll()
	defer x.recoverPanic()
	if c := x.conn(); c.refusal != nil {
		w.Header()["Connection"] = []string{"close"}
		x.writeError(c.refusal)
		return
	}
	answer, err := x.dispatch()
	switch {
	case err != nil:
		x.writeError(err)
	case answer != nil:
		x.writeJSON(http.StatusOK, answer)
	}
}

// releaseAll returns what the request has held.
func (x *exchange) releaseAll() {
	x.releaseBody()
	if x.overflow {
		x.overflowSlots.Release(1)
	}
	if x.releaseBudget != nil {
		x.releaseBudget()
	}
}

// recoverPanic turns a panic of a handler into an answer: one bug must not take the agent's other work down.
func (x *exchange) recoverPanic() {
	v := recover()
	if v == nil {
		return
	}
	if err, ok := v.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(v)
	}
	x.Logger.Error("a request failed because of a bug", "method", x.r.Method, "path", x.r.URL.Path, "panic", v)
	x.writeError(&api.Error{Code: api.CodeInternal, Message: "the request failed because of a bug in the agent; see the agent's log for details"})
}

// conn returns the request's connection.
func (x *exchange) conn() *conn {
	if c, ok := x.r.Context().Value(connKey{}).(*conn); ok {
		return c
	}
	return &conn{server: x.Server, peer: peer{err: errNoPeer}}
}

// writeHeader writes status and headers. Without a length the answer is sent in pieces.
func (x *exchange) writeHeader(status int, contentType string, length int) {
	h := x.w.Header()
	h[api.HeaderState] = []string{x.state()} // it may have changed while the request waited
	if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
	if length >= 0 {
		h["Content-Length"] = []string{strconv.Itoa(length)}
	}
	x.headerWritten = true
	x.w.WriteHeader(status)
}

// writeJSON answers with v.
func (x *exchange) writeJSON(status int, v any) {
	var body encoder
	body.writeValue("", v)
	body.WriteByte('\n')
	x.writeHeader(status, api.TypeJSON, body.Len())
	_, _ = x.w.Write(body.Bytes()) // a client that is gone is nobody to tell
}

// writeNoContent answers without a body.
func (x *exchange) writeNoContent() {
	x.writeHeader(http.StatusNoContent, "", -1)
}

// writeError answers with an error.
func (x *exchange) writeError(err error) {
	if x.headerWritten {
		panic(http.ErrAbortHandler) // the client must not take a torn answer for a whole one
	}
	x.releaseBody()
	if !x.bodyFinished { // the HTTP server reads the rest of the body, to use the connection again
		x.extendReadDeadline()
	}
	e := x.toAPIError(err)
	status := e.Code.HTTPStatus()
	if status == http.StatusServiceUnavailable {
		x.w.Header()["Retry-After"] = []string{"1"}
	}
	more := x.prepareDiscard(status)
	x.writeJSON(status, api.ErrorBody{Error: e})
	if more {
		x.discardBody()
	}
}

// toAPIError returns the error that a client sees. It logs errors that are not the API's, and hides their text.
func (x *exchange) toAPIError(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		shown := *e // errors can be shared, and their messages repeat parts of the request
		shown.Message = safetext.Escape(e.Message)
		return &shown
	case x.r.Context().Err() != nil && x.workCtx.Err() == nil:
		// The client is gone, or has closed its half of the connection, which looks the same: who still listens is told.
		return badRequest("your client closed the connection during the call: keep the connection open until the response arrives")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return overloaded("the request timed out inside the agent, or the agent is stopping; try again")
	}
	x.Logger.Error("a request failed", "method", x.r.Method, "path", x.r.URL.Path, "error", err)
	return &api.Error{Code: api.CodeInternal, Message: "the agent failed to answer this request; see the agent's log for details"}
}

func newError(code api.Code, format string, args ...any) *api.Error {
	return &api.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) *api.Error {
	return newError(api.CodeBadRequest, format, args...)
}

func overloaded(format string, args ...any) *api.Error {
	return newError(api.CodeOverloaded, format, args...)
}
