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
	Connections int           // open at a time; others are closed at once
	HeaderBytes int           // of one request
	Request     time.Duration // until one has arrived
	Answer      time.Duration // until one is written; a handler can put it off
	Idle        time.Duration // between two requests of a connection
}

// Server answers on one listener. Its methods are safe for several goroutines.
type Server struct {
	listener net.Listener
	http     *http.Server
	work     sync.WaitGroup
}

// Serve starts to answer requests on l, until Stop closes it. If l fails before, the log says lost.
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

// Address is where it listens: the port that was given, if the one asked for was 0.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Stop closes the address and waits for requests in work, until ctx ends; then they are cut, and ctx's error is returned. When it
// returns, no goroutine of the server is left. It can be called twice.
func (s *Server) Stop(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	s.work.Wait()
	return err
}
