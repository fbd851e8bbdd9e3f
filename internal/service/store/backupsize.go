package store

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/s2"

	"github.com/fairlead/fairlead/internal/nats/embedded"
)

const (
	// streamOverhead is the most that a stream's settings and partly used disk blocks add to a backup, in bytes.
	streamOverhead = 32 << 10
	// packedBlock is how many bytes a backup compresses together.
	packedBlock = 128 << 10
)

// BackupShortfall estimates how many more free bytes the folder's disk needs for a backup onto that disk. It reads all
// of the store's messages, because no other figure tells how well they compress, and fails only if ctx ends.
//
// The estimate includes deleted messages whose files the server has not compacted yet, and omits streams in memory.
func (f Folder) BackupShortfall(ctx context.Context) (uint64, error) {
	var sum, largest uint64
	streams, _ := os.ReadDir(f.streamsDir()) // the caller has just read this store
	for _, s := range streams {
		size := packedSize(ctx, filepath.Join(f.streamsDir(), s.Name(), "msgs"))
		sum, largest = sum+size+streamOverhead, max(largest, size)
	}
	// A backup leaves twice the level for jobs. It copies all streams, and then rewrites one at a time.
	free, jobLevel, _ := embedded.Room(string(f))
	return max(2*jobLevel+sum+largest, free) - free, ctx.Err()
}

// packedSize returns the size of the message blocks in dir, once they are compressed as in a backup. It leaves out
// those that it cannot read, because a running server removes blocks at any time.
func packedSize(ctx context.Context, dir string) uint64 {
	var size byteCount
	packed := s2.NewWriter(&size, s2.WriterBlockSize(packedBlock), s2.WriterConcurrency(1))
	blocks, _ := fs.Glob(os.DirFS(dir), "*.blk") // fails only for an invalid pattern
	for _, name := range blocks {
		if ctx.Err() != nil {
			break
		}
		if block, err := os.Open(filepath.Join(dir, name)); err == nil {
			_, _ = io.Copy(struct{ io.Writer }{packed}, block) // without ReadFrom, a failed read does not end the writer
			block.Close()
		}
	}
	_ = packed.Close() // a byteCount never fails
	return uint64(size)
}

// byteCount is a writer that keeps only the number of its bytes.
type byteCount uint64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}
