// Package durable writes files and folders so that they survive a power cut. That takes a sync of the file, and another
// of the folder that lists it. All functions block until the disk has answered.
//
// # Guarantees
//
//   - No function follows a symbolic link at the end of a file's path, or waits for a pipe there.
//
// # Non-guarantees
//
//   - A folder is not synced if this user may not read it, or if its file system cannot sync folders. That is no error.
package durable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Create writes a new file. If path exists, the error wraps [fs.ErrExist]. After any other error, no file is left.
func Create(path string, data []byte, perm fs.FileMode) error {
	if err := writeNew(path, data, perm); err != nil {
		return err
	}
	err := SyncFolder(filepath.Dir(path))
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// Replace writes a file in place of whatever is at path. A crash leaves either the old content or the new.
func Replace(path string, data []byte, perm fs.FileMode) error {
	draft := filepath.Join(filepath.Dir(path), ".draft-"+rand.Text())
	if err := writeNew(draft, data, perm); err != nil {
		return err
	}
	if err := os.Rename(draft, path); err != nil {
		_ = os.Remove(draft)
		return err
	}
	return SyncFolder(filepath.Dir(path))
}

func writeNew(path string, data []byte, perm fs.FileMode) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// Open opens a regular file for reading, and describes it. It fails for anything else, such as a link or a pipe that
// another user has put at path.
func Open(path string) (*os.File, fs.FileInfo, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", path)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, info, nil
}

// MkdirAll is like [os.MkdirAll], and syncs the parent of each folder that it creates. It also syncs the parent of a dir
// that exists, because whoever has just created that may not have done so.
func MkdirAll(dir string, perm fs.FileMode) error {
	parents := []string{filepath.Join(dir, "..")}
	for p := parents[0]; p != filepath.Dir(p); p = filepath.Dir(p) {
		if _, err := os.Stat(p); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, filepath.Dir(p))
	}
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := SyncFolder(parent); err != nil {
			return err
		}
	}
	return nil
}

// SyncFolder makes the creations, renames and removals in dir last.
func SyncFolder(dir string) error {
	folder, err := os.Open(dir)
	if err == nil {
		err = errors.Join(folder.Sync(), folder.Close())
	}
	for _, impossible := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, impossible) {
			return nil
		}
	}
	return err
}
