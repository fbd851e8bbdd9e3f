//go:build unix

package store

import (
	"io/fs"
	"os"
	"syscall"
)

// chownLike sets the owner and group of f to those of the file described by like. It does nothing if the current user
// owns that file.
func chownLike(f *os.File, like fs.FileInfo) error {
	owner, known := like.Sys().(*syscall.Stat_t)
	if !known || int(owner.Uid) == os.Geteuid() {
		return nil
	}
	return f.Chown(int(owner.Uid), int(owner.Gid))
}
