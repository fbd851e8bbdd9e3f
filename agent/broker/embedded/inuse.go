package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// lockFile is the file in a store folder that a running server has locked.
const lockFile = "fairlead.lock"

// InUse reports whether a server is running on a store folder.
func InUse(dir string) bool {
	f, err := os.Open(filepath.Join(dir, lockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// Reserve keeps servers from starting on a store folder until release is called. It fails if one is running there. A folder that no
// embedded server has used has no lock, and does not get one.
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
