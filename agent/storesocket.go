package agent

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/socket"
)

// storeSocketRetry is the pause after a failure to open the store's socket, as on a full disk, or to accept a caller.
const storeSocketRetry = time.Second

// serverDialer opens connections to an embedded NATS server.
type serverDialer interface {
	InProcessConn() (net.Conn, error)
}

// socketDialer is a serverDialer for the embedded server of another process.
type socketDialer struct{ network, address string }

// InProcessConn implements serverDialer.
func (d socketDialer) InProcessConn() (net.Conn, error) { return net.Dial(d.network, d.address) }

// storeSocket lets "fairlead backup create" reach the embedded server of a running agent, without a port. Like the
// admin socket, it admits only root and the agent's user, who can already read the store's files.
//
// It lies in the store's folder, because the configuration identifies only that folder. The admin socket may be in a
// private folder, or its path may lead to an agent with another store.
type storeSocket struct {
	path   string
	server serverDialer
	stop   context.CancelFunc // closes the socket and its connections
	work   sync.WaitGroup
}

func storeSocketPath(storeDir string) string { return filepath.Join(storeDir, "nats.sock") }

// openStoreSocket opens the store's socket if client has an embedded server. Jobs do not need that socket, so after a
// failure the agent warns, and keeps trying in the background.
func (a *Agent) openStoreSocket(client *broker.Client) {
	e := a.node.Settings().NATS.Embedded
	if e == nil || a.o.InProcess != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &storeSocket{path: storeSocketPath(e.StoreDir), server: client.Wire().NC.Current().Opts.InProcessServer, stop: stop}
	a.servers.store = s
	listener, err := s.listen()
	if err != nil {
		a.log.Warn("the store's socket cannot be opened, so a backup cannot use it; trying again", "error", err)
	}
	s.work.Go(func() {
		for listener == nil && pauseBeforeRetry(ctx) {
			listener, _ = s.listen()
		}
		if listener != nil {
			s.work.Go(func() { s.serve(ctx, listener) })
			<-ctx.Done()
			_ = listener.Close() // the next agent replaces a file that remains
		}
	})
}

func (s *storeSocket) listen() (*socket.Listener, error) { return socket.Listen(s.path, 0o600) }

// pauseBeforeRetry waits for storeSocketRetry. It returns false at once if ctx ends.
func pauseBeforeRetry(ctx context.Context) bool {
	select {
	case <-time.After(storeSocketRetry):
		return true
	case <-ctx.Done():
		return false
	}
}

// serve connects each caller to the server, until ctx has ended and the listener is closed.
func (s *storeSocket) serve(ctx context.Context, listener net.Listener) {
	for {
		if caller, err := listener.Accept(); err == nil {
			s.work.Go(func() { relay(ctx, caller, s.server) })
		} else if !pauseBeforeRetry(ctx) {
			return
		}
	}
}

// relay copies bytes both ways between caller and a new connection to server, until either side or ctx ends.
func relay(ctx context.Context, caller net.Conn, server serverDialer) {
	defer caller.Close()
	conn, err := server.InProcessConn()
	if err != nil {
		return // the server is down, and the caller reports that it cannot connect
	}
	ctx, end := context.WithCancel(ctx)
	var copies sync.WaitGroup
	copies.Go(func() { io.Copy(conn, caller); end() })
	copies.Go(func() { io.Copy(caller, conn); end() })
	<-ctx.Done()
	caller.Close()
	conn.Close()
	copies.Wait()
}

// close removes the socket, and ends its connections. It does nothing if s is nil. Call it before the server stops,
// because the next agent may open its own socket as soon as the store is unlocked.
func (s *storeSocket) close() {
	if s != nil {
		s.stop()
		s.work.Wait()
	}
}
