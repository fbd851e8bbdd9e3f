package socket

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// fileCheckInterval is the time between two checks of the socket file.
const fileCheckInterval = time.Second

// CheckFile returns an error if clients cannot connect, because the socket file was removed or replaced.
func (s *Server) CheckFile() error {
	if !s.listener.isReachable() {
		return fmt.Errorf("the socket file %s was removed or replaced; see the log", s.listener.path)
	}
	return nil
}

// watchFile listens again whenever the socket file is lost, until the server stops. A draining agent leaves the path
// free, because its successor may be about to use it.
func (s *Server) watchFile() {
	ticker := time.NewTicker(fileCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-s.stopping.Done():
			return
		case <-ticker.C:
		}
		if s.listener.isReachable() || s.state() == api.StateDraining {
			continue
		}
		if err := s.listener.relisten(); err == nil {
			s.Logger.Warn("the socket file was removed; listening again", "path", s.listener.path)
		} else if !errors.Is(err, net.ErrClosed) {
			s.throttled.Warn("the socket file was removed or replaced, and the agent cannot listen again", "path", s.listener.path, "error", err)
		}
	}
}

// isReachable reports whether the path still leads to this listener. A listener without a file is always reachable.
func (l *Listener) isReachable() bool {
	own := l.bound.Load().file
	if own == nil {
		return true
	}
	now, _ := os.Stat(l.path)
	return os.SameFile(own, now)
}

// relisten creates the socket file again, under the same rules as [Listen]. Open connections are not affected. After
// Close, it returns net.ErrClosed.
func (l *Listener) relisten() error {
	l.filesMu.Lock()
	defer l.filesMu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	if err := l.restoreFolder(); err != nil {
		return err
	}
	if !isLinked(l.lock) {
		lock, err := lockFile(l.lock.Name())
		if err != nil {
			return err
		}
		_ = l.lock.Close()
		l.lock = lock
	}
	previous := l.bound.Load()
	if err := l.listen(); err != nil {
		return err
	}
	_ = previous.Close() // Accept moves on to the new socket
	return nil
}

// restoreFolder creates the socket's folder if it is missing, with its former mode and, if permitted, its former owner
// and group. It refuses a folder that another user has put in its place, as anybody can in /tmp.
func (l *Listener) restoreFolder() error {
	dir, former := filepath.Dir(l.path), l.folder.Sys().(*syscall.Stat_t)
	if err := os.MkdirAll(filepath.Dir(dir), dirMode); err != nil {
		return err
	}
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		_ = os.Chown(dir, -1, int(former.Gid)) // separately, because only root can change the owner
		_ = os.Chown(dir, int(former.Uid), -1)
		return os.Chmod(dir, l.folder.Mode())
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	now, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if owner := now.Sys().(*syscall.Stat_t).Uid; owner != former.Uid && owner != 0 && int(owner) != os.Geteuid() {
		return fmt.Errorf("the socket's folder now belongs to user %d: remove the folder, or restart the agent", owner)
	}
	return nil
}
