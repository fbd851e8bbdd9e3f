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

// purgeFolder exists while the server replaces all blocks of a stream. The server finishes or undoes that purge when it starts.
const purgeFolder = "__new_msgs__"

// lostBlocks returns the blocks that are empty or missing although the server has written to them, with the highest number first.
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
		if last && x.lastSequence > 0 { // without the index, the server would use these sequences again
			d.intact = newRecords(s.Name, number, nil).tombstone(x.lastSequence, x.lastTime)
		}
		lost = append(lost, d)
	}
	return lost
}

// classifyMissing returns what the absence of a block means, or 0 if nothing is lost.
//
// The server removes a block with its last message, and often leaves no record of that until it writes the next index. So only the index
// of a clean stop proves a loss. The last block is the exception, because the server creates its successor first.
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

// classifyEmpty returns what an empty block means, or 0 if nothing is lost. The server creates a block just before it writes to it, and
// before it removes the previous one. Only the first block of a new stream stays empty.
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

// stoppedCleanly reports whether no stream of the server was written after its index. Agents write heartbeats all the time, so a crash
// leaves at least the coordination bucket ahead of its index.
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

// aheadOfIndex reports whether the server has written a record that the stream's index does not know.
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
