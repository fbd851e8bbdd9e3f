// Package shareddisk is about a disk that holds both an embedded store and other files, such as backups.
package shareddisk

import (
	"errors"

	"golang.org/x/sys/unix"
)

// ErrReserved means that a file was not written, because the store on the same disk needs the remaining space.
var ErrReserved = errors.New("the rest of the disk is needed for jobs")

// ShortfallError adds to an error that wraps [ErrReserved] how much more free space the whole task needs.
type ShortfallError struct {
	error
	MiB uint64 // an estimate, and at least 1
}

// WithShortfall returns err as a [ShortfallError] for the given bytes.
func WithShortfall(err error, bytes uint64) error { return &ShortfallError{err, bytes>>20 + 1} }

// Unwrap returns the error that wraps [ErrReserved].
func (e *ShortfallError) Unwrap() error { return e.error }

// poolTolerance is how much the free space of one pool may change between two measurements, in bytes.
const poolTolerance = 4 << 20

// Space returns the bytes of a file system that any user can still take, and its size in bytes.
func Space(fs *unix.Statfs_t) (free, total uint64) {
	return fs.Bavail * blockSize(fs), fs.Blocks * blockSize(fs)
}

// Same reports whether a file in the folder a takes free space from the folder b. It returns false if either cannot be
// measured.
//
// The volumes of a Btrfs, ZFS or APFS pool are different devices. They are recognized by their equal free space, so two
// separate disks can count as one by coincidence.
func Same(a, b string) bool {
	var fileA, fileB unix.Stat_t
	var diskA, diskB unix.Statfs_t
	if errors.Join(unix.Stat(a, &fileA), unix.Stat(b, &fileB), unix.Statfs(a, &diskA), unix.Statfs(b, &diskB)) != nil {
		return false
	}
	freeA, _ := Space(&diskA)
	freeB, _ := Space(&diskB)
	return fileA.Dev == fileB.Dev || diskA.Type == diskB.Type && max(freeA, freeB)-min(freeA, freeB) <= poolTolerance
}
