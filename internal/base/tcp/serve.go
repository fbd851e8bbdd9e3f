package tcp

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Bounds limit the resources that clients can use. All must be above 0.
type Bounds struct {
	Connections int           // the maximum of open connections; further ones are closed at once
	HeaderBytes int           // the maximum size of one request's headers
	Request     time.Duration // the timeout for reading a request
	Answer      time.Duration // the timeout for writing a response; a handler can extend it
	Idle        time.Duration // the timeout between two requests on a connection
}

// Server serves HTTP on one listener. Its methods are safe for concurrent use.
type Server struct {
	listener net.Listener
	http     *http.Server
	work     sync.WaitGroup
}

// Serve starts to serve HTTP requests on l in the background, until [Server.Stop] is called. If the listener fails
// before then, Serve logs failureMessage as an error.
func Serve(l net.Listener, h http.Handler, b Bounds, logger hclog.Logger, failureMessage string) *Server {
	s := &Server{listener: l}
	var open atomic.Int64
	s.http = &http.Server{
		Handler:        h,
		ReadTimeout:    b.Request,
		WriteTimeout:   b.Answer,
		IdleTimeout:    b.Idle,
		MaxHeaderBytes: b.HeaderBytes,
		ErrorLog:       log.New(logger.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}), "", 0),
		ConnState: func(c net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				if open.Add(1) > int64(b.Connections) {
					_ = c.Close()
				}
			case http.StateClosed:
				open.Add(-1)
			}
		},
	}
	s.work.Go(func() {
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			logger.Error(failureMessage, "address", l.Addr().String(), "error", err)
		}
	})
	return s
}

// Address returns the address on which the server listens. If port 0 was requested, it contains the port that the
// system assigned.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Stop closes the listener and waits for the requests in progress. If ctx ends first, Stop closes their connections and
// returns ctx's error, without waiting for their handlers to return. It may be called more than once.
func (s *Server) Stop(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	s.work.Wait()
	return err
}
