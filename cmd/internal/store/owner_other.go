//go:build !unix

package store

import (
	"io/fs"
	"os"
)

// chownLike does nothing on a system whose files have no numeric owner.
func chownLike(*os.File, fs.FileInfo) error { return nil }
