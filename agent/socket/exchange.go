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
	w     http.ResponseWriter
	r     *http.Request
	rc    *http.ResponseController
	names []string      // in the path, decoded
	queue *config.Queue // the one in the path
	key   *string       // the tenant key in the path; nil: the call has none
	query parameters
	held  int64 // bytes of the body that count as being in memory
	begun bool  // the answer's head was written
	heard bool  // no more of the body will come

	guest     bool   // it counts among the guests
	unreserve func() // returns its part of a budget; nil: it has none

	compress bool // the publisher asks for compression
}

// errPassedOn is what is known of the peer of a request that did not come over the socket.
var errPassedOn = errors.New("the caller's user is unknown, because the request did not arrive on a socket")

// ServeHTTP answers one request. Those that do not come over the socket are answered too: who passes them on has looked at who asks.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &exchange{Server: s, w: w, r: r, rc: http.NewResponseController(w)}
	defer x.finish()
	defer x.recoverPanic()
	if c := x.conn(); c.refusal != nil {
		w.Header()["Connection"] = []string{"close"}
		x.fail(c.refusal)
		return
	}
	answer, err := x.call()
	switch {
	case err != nil:
		x.fail(err)
	case answer != nil:
		x.json(http.StatusOK, answer)
	}
}

// finish returns what the request has held.
func (x *exchange) finish() {
	x.release()
	if x.guest {
		x.guests.Release(1)
	}
	if x.unreserve != nil {
		x.unreserve()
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
	x.fail(&api.Error{Code: api.CodeInternal, Message: "the request failed because of a bug in the agent; see the agent's log for details"})
}

// conn returns the request's connection.
func (x *exchange) conn() *conn {
	if c, ok := x.r.Context().Value(connKey{}).(*conn); ok {
		return c
	}
	return &conn{server: x.Server, peer: peer{err: errPassedOn}}
}

// head writes status and headers. Without a length the answer is sent in pieces.
func (x *exchange) head(status int, contentType string, length int) {
	h := x.w.Header()
	h[api.HeaderState] = []string{x.state()} // it may have changed while the request waited
	if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
	if length >= 0 {
		h["Content-Length"] = []string{strconv.Itoa(length)}
	}
	x.begun = true
	x.w.WriteHeader(status)
}

// json answers with v.
func (x *exchange) json(status int, v any) {
	var body encoder
	body.value("", v)
	body.WriteByte('\n')
	x.head(status, api.TypeJSON, body.Len())
	_, _ = x.w.Write(body.Bytes()) // a client that is gone is nobody to tell
}

// noContent answers without a body.
func (x *exchange) noContent() {
	x.head(http.StatusNoContent, "", -1)
}

// fail answers with an error.
func (x *exchange) fail(err error) {
	if x.begun {
		panic(http.ErrAbortHandler) // the client must not take a torn answer for a whole one
	}
	x.release()
	if !x.heard { // the HTTP server reads the rest of the body, to use the connection again
		x.awaitBody()
	}
	e := x.apiError(err)
	status := e.Code.HTTPStatus()
	if status == http.StatusServiceUnavailable {
		x.w.Header()["Retry-After"] = []string{"1"}
	}
	more := x.sendsMore(status)
	x.json(status, api.ErrorBody{Error: e})
	if more {
		x.readRest()
	}
}

// apiError returns the error that a client sees. It logs errors that are not the API's, and hides their text.
func (x *exchange) apiError(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		shown := *e // errors can be shared, and their messages repeat parts of the request
		shown.Message = safetext.Escape(e.Message)
		return &shown
	case x.r.Context().Err() != nil && x.base.Err() == nil:
		// The client is gone, or has closed its half of the connection, which looks the same: who still listens is told.
		return badRequest("your client closed the connection during the call: keep the connection open until the response arrives")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return overloaded("the request timed out inside the agent, or the agent is stopping; try again")
	}
	x.Logger.Error("a request failed", "method", x.r.Method, "path", x.r.URL.Path, "error", err)
	return &api.Error{Code: api.CodeInternal, Message: "the agent failed to answer this request; see the agent's log for details"}
}

func refuse(code api.Code, format string, args ...any) *api.Error {
	return &api.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) *api.Error {
	return refuse(api.CodeBadRequest, format, args...)
}

func overloaded(format string, args ...any) *api.Error {
	return refuse(api.CodeOverloaded, format, args...)
}
