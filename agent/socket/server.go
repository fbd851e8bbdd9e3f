package socket

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"sync"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/logthrottle"
)

// Server answers on one socket. Its methods are safe for several goroutines.
type Server struct {
	Options
	listener *Listener
	http     *http.Server
	bodies   *semaphore.Weighted // bytes of bodies in memory
	work     sync.WaitGroup      // connections, and whatever else was started

	expanded                     *budget             // bytes that compressed payloads have expanded to
	pages                        *budget             // bytes of lists of jobs
	overflowSlots, waits, unread *semaphore.Weighted // see limits
	subscribers                  *semaphore.Weighted // likewise

	throttled *logthrottle.Log // for what can happen with every message

	stopping   context.Context // ends when Stop begins: for those who wait
	beginStop  context.CancelFunc
	workCtx    context.Context // ends when Stop loses patience: for those who work
	cancelWork context.CancelFunc
	stop       sync.Once
	stopErr    error

	mu      sync.Mutex
	conns   map[*conn]struct{} // that are served, but for the readers
	readers map[*conn]struct{}
	refused int // connections that are being told why they are not
}

// New returns a server on l, which it closes in Stop.
func New(l *Listener, o Options) *Server {
	if o.limits == nil {
		o.limits = &defaultLimits
	}
	s := &Server{Options: o, listener: l, bodies: semaphore.NewWeighted(o.limits.allBodyBytes), conns: make(map[*conn]struct{})}
	s.readers = make(map[*conn]struct{})
	s.expanded, s.pages = newBudget(o.limits.bodyBytes), newBudget(o.limits.pageBytes)
	s.overflowSlots, s.waits = semaphore.NewWeighted(int64(o.limits.overflowRequests)), semaphore.NewWeighted(int64(o.limits.waits))
	s.unread = semaphore.NewWeighted(o.limits.unreadBytes)
	s.subscribers = semaphore.NewWeighted(int64(o.limits.subscribers))
	s.throttled = logthrottle.New(o.Logger)
	s.stopping, s.beginStop = context.WithCancel(context.Background())
	s.workCtx, s.cancelWork = context.WithCancel(context.Background())
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: o.limits.headerTimeout,
		MaxHeaderBytes:    o.limits.headerBytes,
		ErrorLog:          log.New(o.Logger.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}), "", 0),
		BaseContext:       func(net.Listener) context.Context { return s.workCtx },
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		ConnState:         s.setState,
	}
	return s
}

// Start begins to answer. It does not block: the socket listens already. Call it once.
func (s *Server) Start() {
	s.work.Go(func() {
		err := s.http.Serve(acceptor{s.listener, s})
		if !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) && s.stopping.Err() == nil {
			s.Logger.Error("the socket stopped answering", "path", s.listener.Path(), "error", err)
		}
	})
}

// Stop removes the socket file, ends sessions and waiting pulls, lets requests in work finish until ctx ends, and then
// cuts what is left; in that case it returns ctx's error. It returns when no goroutine of the server is left. It can be
// called twice; the second call waits for the first.
func (s *Server) Stop(ctx context.Context) error {
	s.stop.Do(func() {
		s.stopErr = s.listener.Close()
		s.beginStop()
		for s.closeIdle(s.conns, 0) || s.closeIdle(s.readers, 0) { // net/http waits for seconds for those who have not said a word yet
		}
		if err := s.http.Shutdown(ctx); err != nil {
			s.cancelWork()
			_ = s.http.Close()
			s.stopErr = err
		}
		s.cancelWork()
		s.work.Wait()
	})
	return s.stopErr
}

// state returns the value of the header Fairlead-State.
func (s *Server) state() string {
	select {
	case <-s.Draining:
		return api.StateDraining
	default:
		return api.StateActive
	}
}
