package embedded

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// restartInterval is the least time between two restarts. A fault that only one stream has must not keep the server
	// from serving the others.
	restartInterval = 30 * time.Second
	// diskRetryInterval is how often a stopped server checks whether its disk works again.
	diskRetryInterval = time.Second
)

// stopsWrites reports whether a line of the server's log says that a stream, or all of JetStream, takes no more writes
// until the server restarts. Only the log tells of a delete or a compaction that has failed in the background.
func stopsWrites(line string) bool {
	return strings.Contains(strings.ToLower(line), "critical write error") || strings.Contains(line, "will be DISABLED") ||
		strings.Contains(line, "Error recreating stream") && strings.Contains(line, "no space left")
}

// Failure returns why the server is stopped, is stuck or cannot write to its disk, or nil if it works. It does not block.
func (s *Server) Failure() error {
	if err := context.Cause(s.stuck); err != nil {
		return err
	}
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// noteLogLine records a failure if the line reports one. It keeps the first, which names the cause.
func (s *Server) noteLogLine(line string) {
	if stopsWrites(line) {
		s.failure.CompareAndSwap(nil, new(fmt.Errorf("the embedded NATS server could not write to its disk, and will restart (%s)", line)))
	}
}

// supervise watches the disk, and replaces a server that has failed, until ctx ends. ns is the running server, or nil
// if it could not start yet. supervise stops the last server before it returns.
func (s *Server) supervise(ctx context.Context, ns *server.Server) {
	defer func() { s.shutDown(ns) }()
	var restarted time.Time
	for {
		pause := diskRetryInterval
		if ns != nil {
			pause = s.space.Load().nextMeasurement()
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		if ns != nil && s.Failure() != nil && time.Since(restarted) >= restartInterval {
			s.log.Warn("stopping the embedded NATS server, to restart it once its disk works", "error", s.Failure())
			s.shutDown(ns)
			ns = nil
		}
		if ctx.Err() != nil {
			return // the server may have got stuck while it stopped, and would share its store with the next one
		}
		if ns != nil {
			s.limitWrites(ns)
		} else if ns = s.restart(); ns != nil {
			restarted = time.Now()
			s.log.Info("the disk works again, and the embedded NATS server has started")
		}
	}
}

// restart starts a server if the disk has room and takes writes. Otherwise it records why not, and returns nil.
func (s *Server) restart() (ns *server.Server) {
	err := s.checkRoomToStart()
	if err == nil {
		err = probeDisk(s.dir)
	}
	if err == nil {
		s.failure.Store(nil) // before the launch, whose log can report the next one
		ns, err = s.launch()
	}
	if err != nil {
		s.failure.Store(&err)
	}
	return ns
}
