package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/broker"
)

// socketRetry is the pause after a failure to open the store's socket, as on a full disk, or to accept a caller.
const socketRetry = time.Second

// Dialer opens connections to an embedded NATS server.
type Dialer interface {
	InProcessConn() (net.Conn, error)
}

// socketDialer is a Dialer for the embedded server of another process.
type socketDialer struct{ network, address string }

// InProcessConn implements Dialer.
func (d socketDialer) InProcessConn() (net.Conn, error) { return net.Dial(d.network, d.address) }

// Socket lets commands such as "fairlead backup create" reach the embedded server of a running agent, without a port. Like the
// admin socket, it admits only root and the agent's user, who can already read the store's files.
//
// It lies in the store's folder, because the configuration identifies only that folder. The admin socket may be in a
// private folder, or its path may lead to an agent with another store.
type Socket struct {
	path   string
	server Dialer
	stop   context.CancelFunc // closes the socket and its connections
	work   sync.WaitGroup
}

// socketPath is relative if store_dir is, because the absolute path may be too long for a socket.
func socketPath(e *config.Embedded) string { return filepath.Join(e.StoreDir, "nats.sock") }

// OpenSocket opens the store's socket for the embedded server of client. Jobs do not need that socket, so after a
// failure it warns, and keeps trying in the background. The caller must close the result.
func OpenSocket(e *config.Embedded, client *broker.Client, log hclog.Logger) *Socket {
	ctx, stop := context.WithCancel(context.Background())
	s := &Socket{path: socketPath(e), server: client.Wire().NC.Current().Opts.InProcessServer, stop: stop}
	listener, err := s.listen()
	if err != nil {
		log.Warn("the store's socket cannot be opened, so a backup cannot use it; trying again", "error", err)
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
	return s
}

func (s *Socket) listen() (*socket.Listener, error) { return socket.Listen(s.path, 0o600) }

// pauseBeforeRetry waits for socketRetry. It returns false at once if ctx ends.
func pauseBeforeRetry(ctx context.Context) bool {
	select {
	case <-time.After(socketRetry):
		return true
	case <-ctx.Done():
		return false
	}
}

// serve connects each caller to the server, until ctx has ended and the listener is closed.
func (s *Socket) serve(ctx context.Context, listener net.Listener) {
	for {
		if caller, err := listener.Accept(); err == nil {
			s.work.Go(func() { relay(ctx, caller, s.server) })
		} else if !pauseBeforeRetry(ctx) {
			return
		}
	}
}

// relay copies bytes both ways between caller and a new connection to server, until either side or ctx ends.
func relay(ctx context.Context, caller net.Conn, server Dialer) {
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

// Close removes the socket, and ends its connections. It does nothing if s is nil. Call it before the server stops,
// because the next agent may open its own socket as soon as the store is unlocked.
func (s *Socket) Close() {
	if s != nil {
		s.stop()
		s.work.Wait()
	}
}

// Reach returns a dialer for the embedded server of a running agent. It prefers the store's socket. The
// server's port is the fallback for an agent that has no such socket, such as an older one.
func Reach(e *config.Embedded) (Dialer, error) {
	path := socketPath(e)
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
		return socketDialer{"unix", path}, nil
	}
	if _, port, _ := net.SplitHostPort(e.Listen); port != "" && port != "0" {
		return socketDialer{"tcp", localAddress(e.Listen)}, nil
	}
	if errors.Is(err, syscall.EINVAL) {
		err = errors.New("the path of store_dir is too long for a socket")
	}
	return nil, fmt.Errorf("the store %s is in use, and this command cannot connect to its embedded NATS server (%w): restart the agent if it is older than this command, or set nats.embedded.listen, or stop the agent", FolderOf(e), err)
}

// localAddress returns the address to dial to reach a local listener. It replaces an empty or wildcard host with
// 127.0.0.1.
func localAddress(listen string) string {
	host, port, _ := net.SplitHostPort(listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
