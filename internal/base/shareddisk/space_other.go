//go:build !linux

package shareddisk

import "golang.org/x/sys/unix"

// blockSize returns the unit of the block counts in fs.
func blockSize(fs *unix.Statfs_t) uint64 { return uint64(fs.Bsize) }
