package delivered

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// Past is the complete record of an agent process that has ended.
type Past struct {
	path, boot string
	sections   []byte
}

// Earlier returns the records of ended agents among the files whose paths begin with prefix. It deletes those of this user
// that cannot be trusted.
func Earlier(prefix string) (all []*Past) {
	dir, start := filepath.Split(prefix)
	entries, _ := os.ReadDir(filepath.Join(dir, ".")) // without a record, every attempt counts
	for _, entry := range entries {
		if boot, ok := strings.CutPrefix(entry.Name(), start); ok {
			if p := read(prefix+boot, boot); p != nil {
				all = append(all, p)
			}
		}
	}
	return all
}

func read(path, boot string) *Past {
	// If the file cannot be written, its agent may have failed to empty it.
	file, err := os.OpenFile(path, os.O_RDWR|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	header, err := headerFor(file, boot)
	if err != nil || syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil
	}
	data, err := io.ReadAll(file)
	sections, valid := bytes.CutPrefix(data, header)
	if err != nil || !valid || len(sections)%blockBytes != 0 {
		_ = os.Remove(path)
		return nil
	}
	return &Past{path: path, boot: boot, sections: sections}
}

// Of returns what the process may have delivered of the named queue.
func (p *Past) Of(name string) *queue.Delivered {
	d, hash := &queue.Delivered{Boot: p.boot}, sha256.Sum256([]byte(name))
	for section := range slices.Chunk(p.sections, sectionBytes) {
		entries, found := bytes.CutPrefix(section, hash[:])
		if !found {
			continue
		}
		for entry := range slices.Chunk(entries, blockBytes) {
			word := func(i int) uint64 { return binary.LittleEndian.Uint64(entry[8*i:]) }
			if d.Floor = max(d.Floor, word(2)); word(0) != 0 {
				d.Jobs = append(d.Jobs, queue.Holding{Seq: word(0), Take: word(1)})
			}
		}
	}
	return d
}

// Delete removes the record's file.
func (p *Past) Delete() { _ = os.Remove(p.path) } // reporting it again would do no harm
