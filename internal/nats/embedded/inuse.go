package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// lockFile is the file in a store folder that a running server keeps locked.
const lockFile = "fairlead.lock"

// InUse reports whether an embedded server is using the store folder dir.
func InUse(dir string) bool {
	f, err := os.Open(filepath.Join(dir, lockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// Reserve locks the store folder dir, so that no embedded server can start on it until release is called. It fails if a
// server is running there. If no embedded server has ever used the folder, it has no lock file, and Reserve succeeds
// without locking.
func Reserve(dir string) (release func(), err error) {
	f, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the embedded store %s is in use: %w", dir, err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("the embedded store %s is in use: stop the agent first (%w)", dir, err)
	}
	return func() { f.Close() }, nil
}
