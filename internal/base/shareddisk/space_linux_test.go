package shareddisk

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Virtiofs reports such sizes.
func TestSpaceDoesNotDependOnTheSizeOfATransfer(t *testing.T) {
	free, total := Space(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1024, Bfree: 512, Bavail: 256})
	if free != 1<<20 || total != 4<<20 {
		t.Errorf("%d of %d bytes are free, want 1 MiB of 4 MiB", free, total)
	}
}
