package socket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxPath      = 107 // sun_path has 108 bytes, and one is the final NUL
	dirMode      = 0o750
	lockMode     = 0o600
	probeTimeout = time.Second
)

// Listener is a listening socket file of this process. It is safe for several goroutines.
type Listener struct {
	net.Listener
	path       string
	lock       *os.File
	socketInfo os.FileInfo // of the socket file, to know it again
	close      func() error
}

// Listen makes a socket file and listens on it. The folder is made with mode 0750 if it is missing. The file has its mode
// before anybody can connect. A file that is there already is taken over only if it is a socket on which nobody answers;
// a lock file beside it keeps two processes from doing so at the same time, and is held until Close.
//
// The errors are ErrAlreadyRunning, ErrNotASocket, ErrPathTooLong, and those of the file system, wrapped with the path.
func Listen(path string, mode fs.FileMode) (*Listener, error) {
	if len(path) > maxPath {
		return nil, fmt.Errorf("%w (%s)", ErrPathTooLong, path)
	}
	if err := os.MkdirAll(filepath.Dir(path), dirMode); err != nil {
		return nil, fmt.Errorf("the socket's folder cannot be created (%w): create the folder and give this user access, or use another path", err)
	}
	lock, err := lockFile(path + ".lock")
	if err != nil {
		return nil, fmt.Errorf("%w (%s)", err, path)
	}
	l := &Listener{path: path, lock: lock}
	l.close = sync.OnceValue(l.remove)
	if err := l.listen(mode); err != nil {
		l.unlock()
		return nil, fmt.Errorf("%w (%s)", err, path)
	}
	return l, nil
}

// Adopt wraps a listener that has no socket file, such as one in memory. The path only names it in the log.
func Adopt(inner net.Listener, path string) *Listener {
	return &Listener{Listener: inner, path: path, close: sync.OnceValue(inner.Close)}
}

// listen makes the socket while the lock is held.
func (l *Listener) listen(mode fs.FileMode) error {
	if err := clearStale(l.path); err != nil {
		return err
	}
	// The file is made with the mode that its socket has, less what the umask takes away: nobody comes in before who may not.
	set := func(fd uintptr) { _ = unix.Fchmod(int(fd), uint32(mode.Perm())) }
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error { return raw.Control(set) }}
	inner, err := c.Listen(context.Background(), "unix", l.path)
	if err != nil {
		return err
	}
	l.Listener = inner
	if err = os.Chmod(l.path, mode.Perm()); err == nil {
		l.socketInfo, err = os.Lstat(l.path)
	}
	if err != nil {
		_ = inner.Close() // which removes the file
		return err
	}
	inner.(*net.UnixListener).SetUnlinkOnClose(false)
	return nil
}

// clearStale removes a socket file that no process serves any more.
func clearStale(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return ErrNotASocket
	}
	c, err := net.DialTimeout("unix", path, probeTimeout)
	if err == nil {
		_ = c.Close()
		return ErrAlreadyRunning
	}
	// Only a refused connection proves that nobody listens. A full backlog, or a socket that we may not connect to,
	// proves that somebody may.
	if !errors.Is(err, unix.ECONNREFUSED) {
		return fmt.Errorf("%w (%w)", ErrAlreadyRunning, err)
	}
	return os.Remove(path)
}

// lockFile takes the lock of a path. The kernel drops it with the process, however that ends.
func lockFile(path string) (*os.File, error) {
	for {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, lockMode)
		if err != nil {
			return nil, err
		}
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		// Its last owner may have removed the file between our open and our lock: then others lock another file.
		mine, _ := f.Stat()
		if now, _ := os.Lstat(path); err == nil && os.SameFile(mine, now) {
			return f, nil
		}
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, ErrAlreadyRunning
		}
		if err != nil {
			return nil, fmt.Errorf("the agent cannot lock the file that guards its socket (%w)", err)
		}
	}
}

// unlock removes the lock file and drops the lock, in this order: see lockFile.
func (l *Listener) unlock() {
	_ = os.Remove(l.lock.Name())
	_ = l.lock.Close()
}

// Path returns the path of the socket file.
func (l *Listener) Path() string { return l.path }

// Close stops listening and removes the socket file, if it is still ours, and the lock file. It can be called twice.
func (l *Listener) Close() error { return l.close() }

func (l *Listener) remove() (err error) {
	// First the file: a client that finds none knows that nobody is there, one that is refused may think of a crash.
	if now, _ := os.Lstat(l.path); os.SameFile(l.socketInfo, now) {
		err = os.Remove(l.path)
	}
	err = errors.Join(err, l.Listener.Close())
	l.unlock()
	return err
}
