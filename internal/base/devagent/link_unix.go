//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package devagent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

const linkName = "agent.sock"

func linkDir() string {
	return filepath.Join(os.TempDir(), "fairlead-dev-"+strconv.Itoa(os.Geteuid()))
}

// ownedMode returns a file's mode, and whether the file exists and belongs to this user. It does not follow symbolic
// links.
func ownedMode(path string) (fs.FileMode, bool) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0, false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return info.Mode(), ok && int(stat.Uid) == os.Geteuid()
}

func isPrivateDir(dir string) bool {
	mode, ok := ownedMode(dir)
	return ok && mode.IsDir() && mode.Perm()&0o077 == 0
}

// Find returns the socket of this user's dev agent. The path changes with each start of the agent.
func Find() (socket string, ok bool) {
	dir := linkDir()
	if !isPrivateDir(dir) {
		return "", false
	}
	socket, err := os.Readlink(filepath.Join(dir, linkName))
	if err != nil {
		return "", false
	}
	if _, ok := ownedMode(socket); !ok {
		return "", false
	}
	return socket, true
}

// Announce publishes socket, which must be an absolute path, so that [Find] returns it until withdraw is called. It
// fails if another dev agent of this user is running.
func Announce(socket string) (withdraw func(), err error) {
	dir := linkDir()
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if !isPrivateDir(dir) {
		return nil, fmt.Errorf("%s is not a folder of yours with mode 0700", dir)
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	// The lock is released when its process exits, so any link that exists after we get the lock is stale.
	link := filepath.Join(dir, linkName)
	err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = errors.New("another dev agent is running")
	}
	if err == nil {
		_ = os.Remove(link)
		err = os.Symlink(socket, link)
	}
	if err != nil {
		_ = lock.Close()
		return nil, err
	}
	return func() {
		_ = os.Remove(link)
		_ = os.Remove(dir)
		_ = lock.Close()
	}, nil
}
