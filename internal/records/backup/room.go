package backup

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/shareddisk"
	"github.com/fairlead/fairlead/internal/nats/embedded"
)

const (
	// streamOverhead is the most that a stream's folders and settings take on disk, in bytes.
	streamOverhead = 32 << 10
	// uncompressedTail is how much of a compressed stream can be uncompressed on disk: the block that is being written,
	// and the one before it.
	uncompressedTail = 16 << 20
	// recordEntropy is how many bytes of a stored message's checksum, sequence and time do not compress.
	recordEntropy = 16
)

// sparingStore returns a writer for file, which is in the folder f. If f is on the disk of an embedded store, the writer
// fails with [shareddisk.ErrReserved] before it takes the room that jobs need.
func (in *Installation) sparingStore(f folder, file io.Writer) io.Writer {
	if e := in.config.NATS.Embedded; e != nil && shareddisk.Same(string(f), e.StoreDir) {
		return sparingWriter{file, e.StoreDir}
	}
	return file
}

// sparingWriter writes a file on the disk of the embedded store in storeDir.
type sparingWriter struct {
	file     io.Writer
	storeDir string
}

// Write measures the disk each time, because the queues and other programs use it meanwhile. It leaves twice the level
// at which jobs are refused, so that the next jobs do not reach that level either.
func (w sparingWriter) Write(p []byte) (int, error) {
	if free, jobLevel, _ := embedded.Room(w.storeDir); jobLevel > 0 && free < 2*jobLevel+uint64(len(p)) {
		return 0, fmt.Errorf("%w: a backup leaves %d MiB free on the disk of the store %s. Remove older backups, or back up to another disk",
			shareddisk.ErrReserved, 2*jobLevel>>20, w.storeDir)
	}
	return w.file.Write(p)
}

// checkDisk returns an error if the uploads do not fit on the disk of an embedded server, once the replaced streams are
// deleted. keptSizes is the sum of the size limits of the streams that stay.
//
// On a disk that is too full for new jobs, the server accepts a stream only if the limits and the uncompressed messages
// of all streams fit. So a restore may end below that level only if they do.
func (in *Installation) checkDisk(b *Verified, uploads []*upload, replaced []stream, keptSizes uint64) error {
	e := in.config.NATS.Embedded
	if e == nil {
		return nil
	}
	room, jobLevel, writeLevel := embedded.Room(e.StoreDir)
	if jobLevel == 0 {
		return nil // the file system gives no figures
	}
	for _, s := range replaced {
		room += diskUsage(filepath.Join(streamsDir(e.StoreDir), s.name))
	}
	stored, counted := uint64(0), keptSizes
	for _, u := range uploads {
		if u.Config.Storage == jetstream.FileStorage {
			stored += streamOverhead + u.sizeOnDisk(b.folder)
			counted += streamOverhead + max(u.Bytes, uint64(max(u.Config.MaxBytes, 0)))
		}
	}
	if needed := min(stored+jobLevel, counted+writeLevel); needed > room {
		neededMiB, roomMiB := needed>>20+1, room>>20
		return fmt.Errorf("the restore needs %d MiB on the disk of the store %s, but would have only %d MiB after deleting the old streams: free another %d MiB on that disk",
			neededMiB, e.StoreDir, roomMiB, neededMiB-roomMiB)
	}
	return nil
}

// blameShortDisk returns err, which says why the server would refuse the restored streams. If an embedded server's disk is
// too full for new jobs, it names that disk first, because the server then limits its account to the free space.
func (in *Installation) blameShortDisk(err error) error {
	if e := in.config.NATS.Embedded; e != nil {
		if free, jobLevel, _ := embedded.Room(e.StoreDir); free < jobLevel {
			return fmt.Errorf("the disk of the store %s has only %d MiB free: free space until it has at least %d MiB (%w)", e.StoreDir, free>>20, jobLevel>>20, err)
		}
	}
	return err
}

// sizeOnDisk estimates the bytes that the upload's messages take in a file store. The server compresses them about as
// well as the backup in f has done.
func (u *upload) sizeOnDisk(f folder) uint64 {
	info, err := os.Stat(f.path(u.Name + streamSuffix))
	if err != nil || u.asBlocks || u.Config.Compression == jetstream.NoCompression {
		return u.Bytes
	}
	packed := uint64(info.Size())
	return min(u.Bytes, packed+packed/8+recordEntropy*u.Messages+uncompressedTail)
}

// diskUsage returns the bytes that the files under dir take on disk. It leaves out those that it cannot read.
func diskUsage(dir string) (bytes uint64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil
		}
		if stat, known := info.Sys().(*syscall.Stat_t); known {
			bytes += uint64(stat.Blocks) * 512
		}
		return nil
	})
	return bytes
}
