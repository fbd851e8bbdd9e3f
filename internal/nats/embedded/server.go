package embedded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/durable"
)

const (
	// defaultMaxPayload is the size of the embedded server's largest message, including headers, unless a queue allows
	// larger payloads.
	defaultMaxPayload = 8 << 20
	// headerRoom is the space for headers that is added to the largest payload.
	headerRoom = 64 << 10
	// overcommittedBytes replaces the server's own limits, which are three quarters of the free disk and of the memory.
	// Such a limit for the disk would depend on the moment of the start, and refuse sizes that the streams never use.
	overcommittedBytes = 1 << 60
)

// Server is a JetStream server inside the agent's process. It is safe for several goroutines.
type Server struct {
	dir  string
	opts *server.Options // each server gets a copy
	log  hclog.Logger
	lock *os.File

	*callbacks
	supervising sync.WaitGroup
	stuck       context.Context // ends when the watchdog gives up; see OnStuck

	running atomic.Pointer[server.Server] // nil while the server waits for its disk
	space   atomic.Pointer[diskSpace]     // the latest measurement
	failure atomic.Pointer[error]         // see Failure
}

// Start starts an embedded server, and returns when the server accepts connections. It fails if that takes more than 30
// seconds. maxPayload is the largest payload that any queue allows, in bytes. The server accepts messages of 8 MiB, or
// larger ones if maxPayload requires it. Start creates the store folder if necessary and locks it, so that two servers
// never write to one store.
//
// If the disk is full, Start returns at once. The server then starts when there is room; see [Server.Failure].
func Start(cfg config.Embedded, maxPayload int64, log hclog.Logger) (*Server, error) {
	return startMeasuring(cfg, maxPayload, log, measureDisk)
}

// callbacks holds a Server's functions behind a pointer, which keeps that type comparable.
type callbacks struct {
	measure      func(dir string) diskSpace
	stacks       func() []string // see serverStacks
	cancel       context.CancelFunc
	declareStuck context.CancelCauseFunc
}

// startMeasuring is like Start, with the function that measures the disk.
func startMeasuring(cfg config.Embedded, maxPayload int64, log hclog.Logger, measure func(dir string) diskSpace) (*Server, error) {
	opts, err := optionsFor(cfg, maxPayload)
	if err != nil {
		return nil, err
	}
	s := &Server{dir: cfg.StoreDir, opts: opts, log: log, callbacks: &callbacks{measure: measure, stacks: serverStacks}}
	s.stuck, s.declareStuck = context.WithCancelCause(context.Background())
	if s.lock, err = lockStore(cfg.StoreDir); err != nil {
		return nil, err
	}
	var ns *server.Server
	if full := s.checkRoomToStart(); full != nil {
		s.failure.Store(&full)
	} else if ns, err = s.launch(); err != nil {
		s.unlockStore()
		return nil, err
	}
	ctx, cancel := context.WithCancel(s.stuck)
	s.cancel = cancel
	s.supervising.Go(func() { s.supervise(ctx, ns) })
	s.supervising.Go(func() { s.probe(ctx) })
	return s, nil
}

// optionsFor returns the server's options. It fails if the server could not listen on the configured address.
func optionsFor(cfg config.Embedded, maxPayload int64) (*server.Options, error) {
	largest := int32(max(defaultMaxPayload, maxPayload+headerRoom))
	opts := &server.Options{
		ServerName:   "fairlead-embedded",
		JetStream:    true,
		StoreDir:     cfg.StoreDir,
		DontListen:   cfg.Listen == "",
		NoSigs:       true,
		MaxPayload:   largest,
		MaxPending:   max(server.MAX_PENDING_SIZE, 2*int64(largest)),
		SyncInterval: max(cfg.SyncInterval, 0),
		SyncAlways:   cfg.SyncsAlways(),

		JetStreamMaxStore: overcommittedBytes,
	}
	if cfg.Overcommit {
		opts.JetStreamMaxMemory = overcommittedBytes
	}
	if cfg.Listen != "" {
		free, err := net.Listen("tcp", cfg.Listen) // the server would only log that the address is taken, and carry on
		if err != nil {
			return nil, fmt.Errorf("the embedded NATS server cannot listen on %q: %w", cfg.Listen, err)
		}
		free.Close()
		host, port, _ := net.SplitHostPort(cfg.Listen)
		if opts.Port, err = strconv.Atoi(port); err != nil {
			return nil, fmt.Errorf("the embedded NATS server cannot listen on %q: the port must be a number", cfg.Listen)
		}
		if opts.Port == 0 {
			opts.Port = server.RANDOM_PORT
		}
		opts.Host = host
	}
	return opts, nil
}

// launch starts a server on the store, and offers it for connections once it is ready.
func (s *Server) launch() (*server.Server, error) {
	ns, err := server.NewServer(s.opts.Clone())
	if err != nil {
		return nil, fmt.Errorf("the embedded NATS server cannot start: %w", err)
	}
	ns.SetLoggerV2(serverLog{s.log, s.noteLogLine}, false, false, false)
	s.await("start", noLimit, ns.Start)
	if err := context.Cause(s.stuck); err != nil {
		return nil, err
	}
	if !ns.ReadyForConnections(30 * time.Second) {
		s.shutDown(ns)
		return nil, errors.New("the embedded NATS server did not start within 30s: check the log for the reason, such as a damaged store")
	}
	if address, listens := ns.Addr().(*net.TCPAddr); listens {
		s.opts.Port = address.Port // a random port stays the same after a restart
	}
	s.limitWrites(ns)
	s.running.Store(ns)
	return ns, nil
}

// shutDown stops ns, unless it is nil, and waits until it has stopped or is stuck.
func (s *Server) shutDown(ns *server.Server) {
	if ns != nil {
		s.running.Store(nil)
		s.await("stop", maxChecks, func() {
			ns.Shutdown()
			ns.WaitForShutdown()
		})
	}
}

// URL returns the address at which other processes can connect, or "" if the server does not listen.
func (s *Server) URL() string {
	ns := s.running.Load()
	if ns == nil || ns.Addr() == nil {
		return ""
	}
	return ns.ClientURL()
}

// Stop shuts the server down, and waits until it has stopped or is stuck. It can be called twice.
func (s *Server) Stop() {
	s.cancel()
	s.supervising.Wait()
	s.unlockStore()
}

// unlockStore releases the store, unless the server is stuck, because parts of a stuck server may still write to it.
func (s *Server) unlockStore() {
	if s.stuck.Err() == nil {
		s.lock.Close()
	}
}

// lockStore creates the store folder, takes an advisory lock in it, and returns the locked file. The kernel releases
// the lock when the process ends.
func lockStore(dir string) (*os.File, error) {
	if err := durable.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("the embedded NATS server cannot use its store_dir: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("the embedded NATS server cannot use its store_dir: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("the embedded store %s is in use by another process. Only one agent can use a store_dir: share that agent, or stop it", dir)
	}
	return f, nil
}

// serverLog forwards the embedded server's log to the agent's logger. It lowers notices and debug lines by one level,
// because an operator does not need the server's start-up banner.
type serverLog struct {
	log     hclog.Logger
	inspect func(line string) // gets each warning and error
}

func (l serverLog) report(level hclog.Level, line string) {
	l.log.Log(level, line)
	l.inspect(line)
}

func (l serverLog) Noticef(f string, v ...any) { l.log.Debug(fmt.Sprintf(f, v...)) }
func (l serverLog) Debugf(f string, v ...any)  { l.log.Trace(fmt.Sprintf(f, v...)) }
func (l serverLog) Tracef(f string, v ...any)  { l.log.Trace(fmt.Sprintf(f, v...)) }
func (l serverLog) Warnf(f string, v ...any)   { l.report(hclog.Warn, fmt.Sprintf(f, v...)) }
func (l serverLog) Errorf(f string, v ...any)  { l.report(hclog.Error, fmt.Sprintf(f, v...)) }
func (l serverLog) Fatalf(f string, v ...any)  { l.report(hclog.Error, fmt.Sprintf(f, v...)) }
