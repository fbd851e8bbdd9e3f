package shareddisk

import "golang.org/x/sys/unix"

// blockSize returns the unit of the block counts in fs. On Linux, Bsize is only the best size for a transfer.
func blockSize(fs *unix.Statfs_t) uint64 { return uint64(fs.Frsize) }
