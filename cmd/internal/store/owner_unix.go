//go:build unix

package store

import (
	"io/fs"
	"os"
	"syscall"
)

// chownLike sets the owner and group of f to those of the file described by like. It does nothing if the current user
// owns that file, or if f already has its owner, as on a share that maps owners and allows no change.
func chownLike(f *os.File, like fs.FileInfo) error {
	owner, known := like.Sys().(*syscall.Stat_t)
	if !known || int(owner.Uid) == os.Geteuid() {
		return nil
	}
	if info, err := f.Stat(); err == nil && info.Sys().(*syscall.Stat_t).Uid == owner.Uid {
		return nil
	}
	return f.Chown(int(owner.Uid), int(owner.Gid))
}
