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
	"sync/atomic"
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

// Listener listens on a Unix socket file that this process owns. It is safe for concurrent use.
type Listener struct {
	net.Listener // the first socket; Accept and Close use the current one
	path         string
	mode         fs.FileMode
	folder       os.FileInfo // the socket's folder, as Listen found it
	bound        atomic.Pointer[binding]
	close        func() error

	filesMu sync.Mutex // held while the files are created again or removed, so that none appears after Close
	lock    *os.File
	closed  bool
}

// binding is a listening socket with its file.
type binding struct {
	net.Listener
	file os.FileInfo // identifies the socket file, so that Close does not remove another one; nil if there is no file
}

// Listen creates a Unix socket file and listens on it. It creates a missing directory with mode 0750. The file has the
// given mode before any client can connect. An existing file is replaced only if it is a socket that no process listens
// on. A lock file next to the socket, which is held until Close, prevents two processes from replacing it at the same
// time.
//
// Listen returns ErrAlreadyRunning, ErrNotASocket, ErrPathTooLong or a file system error, wrapped with the path.
func Listen(path string, mode fs.FileMode) (*Listener, error) {
	if len(path) > maxPath {
		return nil, fmt.Errorf("%w (%s)", ErrPathTooLong, path)
	}
	if err := os.MkdirAll(filepath.Dir(path), dirMode); err != nil {
		return nil, fmt.Errorf("the socket's folder cannot be created (%w): create the folder and give this user access, or use another path", err)
	}
	folder, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	lock, err := lockFile(path + ".lock")
	if err != nil {
		return nil, fmt.Errorf("%w (%s)", err, path)
	}
	l := &Listener{path: path, mode: mode, folder: folder, lock: lock}
	l.close = sync.OnceValue(l.remove)
	if err := l.listen(); err != nil {
		l.unlock()
		return nil, fmt.Errorf("%w (%s)", err, path)
	}
	l.Listener = l.bound.Load().Listener
	return l, nil
}

// Adopt wraps a listener that has no socket file, such as an in-memory listener. path is used only in log messages.
func Adopt(inner net.Listener, path string) *Listener {
	l := &Listener{Listener: inner, path: path, close: sync.OnceValue(inner.Close)}
	l.bound.Store(&binding{Listener: inner})
	return l
}

// Accept waits for the next connection. If the socket is created again meanwhile, Accept continues on the new one.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		current := l.bound.Load()
		if c, err := current.Accept(); err == nil || current == l.bound.Load() {
			return c, err
		}
	}
}

// listen replaces a stale socket file, if there is one, and starts listening. The caller must hold the lock file.
func (l *Listener) listen() error {
	if err := clearStale(l.path); err != nil {
		return err
	}
	// The file inherits the socket's mode, minus the umask. Setting that mode before bind leaves no moment in which an
	// unauthorized client could connect.
	set := func(fd uintptr) { _ = unix.Fchmod(int(fd), uint32(l.mode.Perm())) }
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error { return raw.Control(set) }}
	inner, err := c.Listen(context.Background(), "unix", l.path)
	if err != nil {
		return err
	}
	next := &binding{Listener: inner}
	if err = os.Chmod(l.path, l.mode.Perm()); err == nil {
		next.file, err = os.Lstat(l.path)
	}
	if err != nil {
		_ = inner.Close() // this also removes the file
		return err
	}
	inner.(*net.UnixListener).SetUnlinkOnClose(false)
	l.bound.Store(next)
	return nil
}

// clearStale removes the socket file at path if no process listens on it. It returns ErrAlreadyRunning if a process may
// be listening, and ErrNotASocket for any other kind of file.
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
	// Only a refused connection proves that no process is listening. After a full backlog or a permission error, a
	// listener may still exist.
	if !errors.Is(err, unix.ECONNREFUSED) {
		return fmt.Errorf("%w (%w)", ErrAlreadyRunning, err)
	}
	return os.Remove(path)
}

// lockFile opens or creates the file at path, and takes an exclusive flock on it. It returns ErrAlreadyRunning if
// another process holds the lock. The kernel releases the lock when the process exits, even after a crash.
func lockFile(path string) (*os.File, error) {
	for {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, lockMode)
		if err != nil {
			return nil, err
		}
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		// The previous owner may have removed the file between our open and our flock. Other processes would then lock
		// a different file, so try again.
		if err == nil && isLinked(f) {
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

// isLinked reports whether the name under which f was opened still refers to f.
func isLinked(f *os.File) bool {
	mine, _ := f.Stat()
	now, _ := os.Lstat(f.Name())
	return os.SameFile(mine, now)
}

// unlock removes the lock file, and then releases the lock. The order matters: another process that has already opened
// the file gets the lock only after the removal, so it can see that its file is obsolete. See lockFile.
func (l *Listener) unlock() {
	if isLinked(l.lock) { // otherwise the name may belong to another agent
		_ = os.Remove(l.lock.Name())
	}
	_ = l.lock.Close()
}

// Path returns the path of the socket file.
func (l *Listener) Path() string { return l.path }

// Close stops listening and removes the lock file. It also removes the socket file, unless another process has replaced
// it. It can be called more than once.
func (l *Listener) Close() error { return l.close() }

func (l *Listener) remove() (err error) {
	l.filesMu.Lock()
	defer l.filesMu.Unlock()
	l.closed = true
	current := l.bound.Load()
	// Remove the file before closing. A missing file tells a client that no agent is running, whereas a refused
	// connection looks like a crash.
	if now, _ := os.Lstat(l.path); os.SameFile(current.file, now) {
		err = os.Remove(l.path)
	}
	err = errors.Join(err, current.Close())
	l.unlock()
	return err
}
