package delivered

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// blockBytes is the size of the header, of a queue's name and of an entry. The header and the name are hashes.
	blockBytes   = sha256.Size
	ringEntries  = 1023
	sectionBytes = (1 + ringEntries) * blockBytes
)

// Record is the file of this agent process. It is safe for concurrent use. A nil Record notes nothing.
type Record struct {
	mu    sync.Mutex // held during writes, which reach only the page cache
	file  *os.File   // locked while it is open; nil once the record is off
	path  string
	rings map[string]*ring
	buf   []byte
}

type ring struct {
	offset int64 // of its first entry
	next   int
	floor  uint64
	takes  [ringEntries]uint64
}

// Create starts the record of the agent process with the given id, in a file whose path begins with prefix.
func Create(prefix, boot string) (*Record, error) {
	r := &Record{path: prefix + boot, rings: map[string]*ring{}}
	var err error
	if r.file, err = os.OpenFile(r.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return nil, err
	}
	header, err := headerFor(r.file, boot)
	if err == nil {
		err = syscall.Flock(int(r.file.Fd()), syscall.LOCK_EX)
	}
	if err == nil {
		_, err = r.file.Write(header)
	}
	if err != nil {
		r.Delete()
		return nil, err
	}
	return r, nil
}

// headerFor returns the header that makes the file valid now. It fails unless only this user can have written the file.
func headerFor(file *os.File, boot string) ([]byte, error) {
	system, err := systemBoot()
	info, statErr := file.Stat()
	if err := errors.Join(err, statErr); err != nil {
		return nil, err
	}
	stat, _ := info.Sys().(*syscall.Stat_t)
	if stat == nil || int(stat.Uid) != os.Geteuid() || !info.Mode().IsRegular() || info.Mode().Perm()&0o022 != 0 {
		return nil, fmt.Errorf("others can write to %s", file.Name())
	}
	sum := sha256.Sum256(fmt.Append(nil, "deliveries 1 ", system, " ", boot, " ", stat.Ino))
	return sum[:], nil
}

// Add notes jobs of the named queue. Call it before any byte of them goes to an app. After a failed write, it deletes the
// file, so that no agent trusts it, and returns the error. Later calls do nothing.
func (r *Record) Add(name string, jobs []queue.Holding) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return nil
	}
	err := r.addLocked(name, jobs)
	if err != nil {
		r.deleteLocked()
	}
	return err
}

func (r *Record) addLocked(name string, jobs []queue.Holding) error {
	g := r.rings[name]
	if g == nil {
		start, hash := int64(blockBytes+len(r.rings)*sectionBytes), sha256.Sum256([]byte(name))
		if _, err := r.file.WriteAt(hash[:], start); err != nil {
			return err
		}
		g = &ring{offset: start + blockBytes}
		r.rings[name] = g
	}
	for len(jobs) > 0 {
		n := min(len(jobs), ringEntries-g.next)
		r.buf = r.buf[:0]
		for i, job := range jobs[:n] {
			g.floor, g.takes[g.next+i] = max(g.floor, g.takes[g.next+i]), job.Take
			for _, word := range [blockBytes / 8]uint64{job.Seq, job.Take, g.floor} {
				r.buf = binary.LittleEndian.AppendUint64(r.buf, word)
			}
		}
		if _, err := r.file.WriteAt(r.buf, g.offset+int64(g.next*blockBytes)); err != nil {
			return err
		}
		g.next, jobs = (g.next+n)%ringEntries, jobs[n:]
	}
	return nil
}

// Delete ends the record, and removes its file.
func (r *Record) Delete() {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.deleteLocked()
	}
}

// deleteLocked empties the file too, in case it has been moved or cannot be removed.
func (r *Record) deleteLocked() {
	if r.file != nil {
		_, _, _ = r.file.Truncate(0), os.Remove(r.path), r.file.Close()
		r.file = nil
	}
}

// Close ends the record, and leaves its file to the next agent. No job may be delivered afterwards.
func (r *Record) Close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file != nil {
		_ = r.file.Close()
		r.file = nil
	}
}
