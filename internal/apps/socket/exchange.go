package socket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/safetext"
)

// exchange holds the state of one HTTP request and its response. The route handlers are its methods.
type exchange struct {
	*Server
	w             http.ResponseWriter
	r             *http.Request
	rc            *http.ResponseController
	names         []string      // the decoded values of the path's {} placeholders
	queue         *config.Queue // the queue named in the path
	key           *string       // the tenant key in the path; nil if the route has none
	change        *change       // nil unless the request is an operator's change
	query         parameters
	bodyBytes     int64 // reserved from Server.bodies
	headerWritten bool  // the response header has been written
	bodyFinished  bool  // the body has been read in full, or has failed

	overflow      bool   // the request holds one of Server.overflowSlots
	releaseBudget func() // releases the request's budget reservation; nil without one

	compress          bool // the publisher asked for compression
	encodesText       bool // the request has [api.HeaderEncoding]
	deliveryConfirmed bool // this agent knows that the delivery in the path is running
}

// errNoPeer is the credentials error of a request that did not arrive on the socket, such as one that the dashboard
// forwards.
var errNoPeer = errors.New("the caller's user is unknown, because the request did not arrive on a socket")

// ServeHTTP handles one API request. It also accepts requests that did not arrive on the socket. The code that forwards
// such a request must have authorized it.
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
		if x.isUnplaced() {
			w.Header()["Connection"] = []string{"close"}
		}
		x.writeError(err)
	case answer != nil:
		x.writeJSON(http.StatusOK, answer)
	}
}

// releaseAll frees the memory that the request has reserved. If the request was admitted beyond the connection limit
// for job lookups, it also frees the request's overflow slot.
func (x *exchange) releaseAll() {
	x.releaseBody()
	if x.overflow {
		x.overflowSlots.Release(1)
	}
	if x.releaseBudget != nil {
		x.releaseBudget()
	}
}

// recoverPanic logs a handler's panic and responds with an internal error, so that one bug does not stop the agent's
// other work. It lets http.ErrAbortHandler pass.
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

// conn returns the request's connection. If the request did not arrive on the socket, it returns a placeholder with an
// unknown peer.
func (x *exchange) conn() *conn {
	if c, ok := x.r.Context().Value(connKey{}).(*conn); ok {
		return c
	}
	return &conn{server: x.Server, peer: peer{err: errNoPeer}}
}

// writeHeader writes the response's status and headers. If length is negative, the body is sent in chunks without a
// Content-Length.
func (x *exchange) writeHeader(status int, contentType string, length int) {
	h := x.w.Header()
	h[api.HeaderState] = []string{x.state()} // read now: it may have changed during the request
	if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
	if length >= 0 {
		h["Content-Length"] = []string{strconv.Itoa(length)}
	}
	if x.change != nil {
		x.logChange(status)
	}
	x.headerWritten = true
	x.w.WriteHeader(status)
}

// writeJSON writes a complete response with v as its JSON body.
func (x *exchange) writeJSON(status int, v any) {
	var body encoder
	body.writeValue("", v)
	body.WriteByte('\n')
	x.writeHeader(status, api.TypeJSON, body.Len())
	_, _ = x.w.Write(body.Bytes()) // an error means that the client is gone
}

// writeNoContent writes a 204 response.
func (x *exchange) writeNoContent() {
	x.writeHeader(http.StatusNoContent, "", -1)
}

// writeError writes err as a JSON error response. If the response has already begun, it aborts the connection instead.
func (x *exchange) writeError(err error) {
	if x.headerWritten {
		panic(http.ErrAbortHandler) // the client must not mistake a partial response for a complete one
	}
	x.releaseBody()
	if !x.bodyFinished { // net/http reads the rest of the body, to reuse the connection
		x.extendReadDeadline()
	}
	e := x.toAPIError(err)
	x.notePendingSettings(e)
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

// notePendingSettings extends a refusal that a setting may have caused, if the queue has settings that are not in force
// yet. Otherwise the error could advise a setting that the operator has just added.
func (x *exchange) notePendingSettings(e *api.Error) {
	if x.queue == nil {
		return
	}
	switch e.Code.HTTPStatus() {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusConflict, http.StatusRequestEntityTooLarge:
		if note := x.Agent.PendingSettings(x.queue.Name); note != "" {
			e.Message += ". " + safetext.Escape(note)
		}
	}
}

// toAPIError converts err into the error that the client sees. It logs unexpected errors, and replaces their text with
// a generic message.
func (x *exchange) toAPIError(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		shown := *e // copy before escaping: errors can be shared, and they quote the request
		shown.Message = safetext.Escape(e.Message)
		return &shown
	case x.r.Context().Err() != nil && x.workCtx.Err() == nil:
		// The client has disconnected or half-closed the connection, which looks the same. A client that is still
		// reading gets this explanation.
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
