package store

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// purgeFolder is a folder that exists only while the server is purging a whole stream. At its next start, the server
// completes or rolls back an interrupted purge.
const purgeFolder = "__new_msgs__"

// lostBlocks returns the blocks that the server wrote to but that are now empty or missing, with the highest number
// first. x is the stream's index, and may be nil.
func (s *Stream) lostBlocks(x *index) (lost []*Damage) {
	if exists(filepath.Join(s.Folder, purgeFolder)) {
		return nil
	}
	if x == nil || x.newer {
		x = &index{}
	}
	numbers := slices.Concat(s.Blocks, slices.Collect(maps.Keys(x.blocks)))
	if len(numbers) == 0 {
		numbers = []int{1} // the server always keeps one block
	}
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	for i, number := range slices.Backward(numbers) {
		last := i == len(numbers)-1
		d := &Damage{File: s.file(number), Messages: x.blocks[number].messages}
		if info, err := os.Stat(d.File); err != nil {
			d.Kind = s.classifyMissing(x.blocks[number], last)
		} else if info.Size() == 0 {
			d.Kind = s.classifyEmpty(x, number, last)
		}
		if d.Kind == 0 {
			continue
		}
		d.remove = !last
		if last && x.lastSequence > 0 { // write a tombstone, or the server would reuse sequences once the index is gone
			d.intact = newRecords(s.Name, number, nil).tombstone(x.lastSequence, x.lastTime)
		}
		lost = append(lost, d)
	}
	return lost
}

// classifyMissing returns the kind of damage for a block whose file does not exist, or 0 if nothing was lost. b is the
// block's index entry, and last is true for the stream's last block.
//
// The server deletes a block once all of its messages are deleted, and often records that only in the next index. So
// only an index from a clean stop proves a loss. A missing last block is always a loss, because the server creates the
// next block before it deletes the last one.
func (s *Stream) classifyMissing(b indexedBlock, last bool) Kind {
	switch {
	case last:
		return Missing
	case b.messages == 0, s.maxAge > 0 && time.Since(b.newest) > s.maxAge:
		return 0
	case b.withTTL >= b.messages, !s.stoppedCleanly():
		return Doubtful
	}
	return Missing
}

// classifyEmpty returns the kind of damage for a block whose file is empty, or 0 if nothing was lost. last is true for
// the stream's last block. The server creates a block just before it writes to it, and before it deletes the previous
// block. Only the first block of a new stream stays empty.
func (s *Stream) classifyEmpty(x *index, number int, last bool) Kind {
	switch {
	case !last, x.blocks[number].messages > 0:
		return Emptied
	case number == x.lastBlock && !allZero(x.lastChecksum):
		return Emptied
	case number == x.lastBlock, number == 1:
		return 0
	case slices.Contains(s.Blocks, number-1):
		return Doubtful
	}
	return Emptied
}

// stoppedCleanly reports whether the server appears to have shut down cleanly, which means that no stream has records
// newer than its index. Agents write heartbeats constantly, so a crash leaves such records at least in the coordination
// bucket.
func (s *Stream) stoppedCleanly() bool {
	root := s.serverFolder()
	folders, _ := fs.Glob(os.DirFS(root), "*/streams/*")
	for _, folder := range folders {
		if other, err := openStream(filepath.Join(root, folder)); err == nil && !other.Encrypted && other.aheadOfIndex() {
			return false
		}
	}
	return true
}

// aheadOfIndex reports whether the stream's last block has records that were written after its index file.
func (s *Stream) aheadOfIndex() bool {
	if len(s.Blocks) == 0 {
		return false
	}
	last := s.Blocks[len(s.Blocks)-1]
	content, err := os.ReadFile(s.file(last))
	if err != nil || len(content) == 0 {
		return false
	}
	x := s.readIndex()
	if x == nil {
		repairs, _ := fs.Glob(os.DirFS(s.Folder), "*"+keptSuffix)
		return len(repairs) == 0 // a repair removes the index
	}
	return last > x.lastBlock || last == x.lastBlock && !bytes.HasSuffix(content, x.lastChecksum)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func allZero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }
