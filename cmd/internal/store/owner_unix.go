//go:build unix

package store

import (
	"io/fs"
	"os"
	"syscall"
)

// chownLike gives a file the owner of another one.
func chownLike(f *os.File, like fs.FileInfo) error {
	owner, known := like.Sys().(*syscall.Stat_t)
	if !known || int(owner.Uid) == os.Geteuid() {
		return nil
	}
	return f.Chown(int(owner.Uid), int(owner.Gid))
}
