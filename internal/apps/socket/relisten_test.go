package socket

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func wantFileError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

// listenerWithoutFolder returns a listener whose folder, which had the mode 0711, was removed.
func listenerWithoutFolder(t *testing.T) (l *Listener, dir string) {
	dir = socketDir(t)
	wantFileError(t, os.Chmod(dir, 0o711), nil)
	l, err := Listen(filepath.Join(dir, "s"), 0o662)
	wantFileError(t, err, nil)
	t.Cleanup(func() { l.Close() })
	wantFileError(t, os.RemoveAll(dir), nil)
	return l, dir
}

func TestRelistenRestoresTheFolderTheModesAndTheLock(t *testing.T) {
	l, dir := listenerWithoutFolder(t)
	wantFileError(t, l.relisten(), nil)
	for path, want := range map[string]fs.FileMode{dir: 0o711, l.path: 0o662} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	_, err := lockFile(l.path + ".lock")
	wantFileError(t, err, ErrAlreadyRunning)
	wantFileError(t, l.Close(), nil)
	wantFileError(t, l.relisten(), net.ErrClosed)
	if left := files(t, dir); len(left) > 0 {
		t.Errorf("Close left %v", left)
	}
}

func TestRelistenLeavesASuccessorAlone(t *testing.T) {
	l, _ := listenerWithoutFolder(t)
	successor, err := Listen(l.path, 0o600)
	wantFileError(t, err, nil)
	defer successor.Close()
	wantFileError(t, l.relisten(), ErrAlreadyRunning)
	if l.isReachable() {
		t.Error("the listener takes its successor's socket for its own")
	}
	wantFileError(t, l.Close(), nil)
	if !successor.isReachable() || !isLinked(successor.lock) {
		t.Error("the successor has lost its socket or its lock")
	}
}

func TestRelistenWaitsForAListenerWithoutALock(t *testing.T) {
	l, dir := listenerWithoutFolder(t)
	wantFileError(t, os.Mkdir(dir, 0o700), nil)
	other, err := net.Listen("unix", l.path)
	wantFileError(t, err, nil)
	wantFileError(t, l.relisten(), ErrAlreadyRunning)
	other.Close()
	wantFileError(t, l.relisten(), nil)
}

func TestRelistenRefusesAnotherUsersFolder(t *testing.T) {
	l, dir := listenerWithoutFolder(t)
	wantFileError(t, os.Mkdir(dir, 0o777), nil)
	if err := os.Chown(dir, os.Geteuid()+1, -1); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("needs root:", err)
		}
		t.Skip("needs root")
	}
	if err := l.relisten(); err == nil || len(files(t, dir)) > 0 {
		t.Errorf("got %v, and the files %v", err, files(t, dir))
	}
}
