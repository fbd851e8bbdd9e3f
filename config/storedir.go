package config

import (
	"os"
	"path/filepath"
)

// resolveStoreDir makes a relative store_dir start at the folder of the configuration file, so that every working folder
// leads to the same store. Releases up to 1.3.0 started at the working folder, so it refuses to leave a store behind there.
//
// A file that is read from a pipe has no folder, and its path still starts at the working folder.
func (d *decoder) resolveStoreDir(e *Embedded) {
	if e == nil || d.folder == "" || filepath.IsAbs(e.StoreDir) {
		return
	}
	beside := filepath.Join(d.folder, e.StoreDir)
	if isSameFile(d.folder, ".") || isSameFile(beside, e.StoreDir) {
		return // the shorter path is more likely to fit the store's socket
	}
	streams, _ := os.ReadDir(filepath.Join(e.StoreDir, "jetstream", "$G", "streams")) // a folder that cannot be read is no store to use
	old, _ := filepath.Abs(e.StoreDir)                                                // only the message needs these two
	resolved, _ := filepath.Abs(beside)
	d.check(len(streams) > 0, "nats.embedded.store_dir", "a relative path starts at the folder of the configuration file, so this one means %s. But the working folder has a store in %s. "+
		"Write the full path of the store that you want, or move that store", resolved, old)
	e.StoreDir = beside
}

// folderOf returns the folder of a regular file, and "" for anything else. A path such as /dev/stdin names no folder,
// even if a file is behind it.
func folderOf(path string) string {
	folder := filepath.Dir(path)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || isSameFile(folder, "/dev") || isSameFile(folder, "/dev/fd") {
		return ""
	}
	return folder
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	second, err2 := os.Stat(b)
	return err == nil && err2 == nil && os.SameFile(first, second)
}
