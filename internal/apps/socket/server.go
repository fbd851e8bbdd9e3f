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
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/logthrottle"
)

// Server serves the API on one socket. It is safe for concurrent use.
type Server struct {
	Options
	listener *Listener
	http     *http.Server
	bodies   *semaphore.Weighted // limits the bytes of request bodies in memory
	work     sync.WaitGroup      // tracks connections and background goroutines

	expanded                     *budget             // memory for decompressed payloads
	pages                        *budget             // memory for job listings
	overflowSlots, waits, unread *semaphore.Weighted // see limits
	waitLines, longPolls         *waitShares
	subscribers                  *semaphore.Weighted // see limits

	throttled *logthrottle.Log // for warnings that every job could trigger

	stopping   context.Context // ends when Stop begins; interrupts waiting requests
	beginStop  context.CancelFunc
	workCtx    context.Context // ends when Stop stops waiting; interrupts work in progress
	cancelWork context.CancelFunc
	stop       sync.Once
	stopErr    error

	mu            sync.Mutex
	conns         map[*conn]struct{} // the connections being served, except readers, spare ones and subscribers
	readers       map[*conn]struct{}
	spare         map[*conn]struct{}
	unused        int                       // connections in conns that have sent no request yet
	unplaced      int                       // open connections that were refused, or whose first request has yet to show whether they will be
	overflowing   int                       // further pulls that are served beyond limits.spare
	numberedPulls map[*delivery.Session]int // the open ones of each session
}

// New returns a server on l, which it closes in Stop.
func New(l *Listener, o Options) *Server {
	if o.limits == nil {
		o.limits = &defaultLimits
	}
	s := &Server{Options: o, listener: l, bodies: semaphore.NewWeighted(o.limits.allBodyBytes), conns: make(map[*conn]struct{})}
	s.readers, s.spare, s.numberedPulls = map[*conn]struct{}{}, map[*conn]struct{}{}, map[*delivery.Session]int{}
	s.expanded, s.pages = newBudget(o.limits.bodyBytes), newBudget(o.limits.pageBytes)
	s.waitLines, s.longPolls = newWaitShares(o.limits.waits), newWaitShares(o.limits.readers)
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

// Start starts serving in the background and returns at once, because the socket is already listening. Call it only
// once.
func (s *Server) Start() {
	if s.listener.bound.Load().file != nil {
		s.work.Go(s.watchFile)
	}
	s.work.Go(func() {
		err := s.http.Serve(acceptor{s.listener, s})
		if !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) && s.stopping.Err() == nil {
			s.Logger.Error("the socket stopped answering", "path", s.listener.Path(), "error", err)
		}
	})
}

// Stop removes the socket file, and ends sessions and waiting pulls. It lets requests in progress finish until ctx
// ends; then it aborts them and returns ctx's error. It returns once all of the server's goroutines have exited. A
// second call waits for the first.
func (s *Server) Stop(ctx context.Context) error {
	s.stop.Do(func() {
		s.stopErr = s.listener.Close()
		s.beginStop()
		// Close idle connections here, because net/http waits for seconds on those that have not sent a request yet.
		for s.closeIdle(s.conns, 0) || s.closeIdle(s.readers, 0) || s.closeIdle(s.spare, 0) {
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

// state returns the value of the Fairlead-State response header, which says whether the agent is active or draining.
func (s *Server) state() string {
	select {
	case <-s.Draining:
		return api.StateDraining
	default:
		return api.StateActive
	}
}
