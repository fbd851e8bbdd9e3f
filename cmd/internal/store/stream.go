package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	blockFolder = "msgs"
	blockSuffix = ".blk"
)

// indexes are the files in which the server keeps what it has derived from the blocks. It rebuilds them if they are missing.
var indexes = []string{"index.db", "thw.db", "sched.db"}

// Stream is the folder of one stream.
type Stream struct {
	Name, Folder string
	Blocks       []int // their numbers, in order
	Encrypted    bool  // its blocks cannot be checked
	Replicas     int   // 0 if its settings cannot be read
}

// Find returns the streams in or below a folder, ordered by their paths.
func Find(folder string) (streams []Stream, err error) {
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		absolute, err := filepath.Abs(path)
		if err != nil || filepath.Base(filepath.Dir(absolute)) != "streams" {
			return err
		}
		s, err := open(absolute)
		if errors.Is(err, fs.ErrNotExist) { // an account may have that name too
			return nil
		}
		if err != nil {
			return err
		}
		streams = append(streams, s)
		return filepath.SkipDir
	})
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	return streams, nil
}

func open(folder string) (Stream, error) {
	s := Stream{Name: filepath.Base(folder), Folder: folder}
	files, err := os.ReadDir(filepath.Join(folder, blockFolder))
	if err != nil {
		return s, err
	}
	for _, file := range files {
		name, isBlock := strings.CutSuffix(file.Name(), blockSuffix)
		if number, err := strconv.Atoi(name); isBlock && err == nil {
			s.Blocks = append(s.Blocks, number)
		}
	}
	slices.Sort(s.Blocks)
	_, err = os.Stat(filepath.Join(folder, "meta.key"))
	s.Encrypted = err == nil
	var settings struct {
		Replicas int `json:"num_replicas"`
	}
	if text, err := os.ReadFile(filepath.Join(folder, "meta.inf")); err == nil && json.Unmarshal(text, &settings) == nil {
		s.Replicas = settings.Replicas
	}
	return s, nil
}

// Damage describes a block that the server cannot read in full.
type Damage struct {
	File string
	// Gaps are what a repair drops. There are none if only the compression is damaged, and every record is intact.
	Gaps []Gap

	original, intact []byte
}

// Check reads one block of a stream that is not encrypted. It returns nil if the block is intact.
func (s *Stream) Check(block int) (*Damage, error) {
	d := &Damage{File: filepath.Join(s.Folder, blockFolder, strconv.Itoa(block)+blockSuffix)}
	var err error
	if d.original, err = os.ReadFile(d.File); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	data, whole := expand(d.original)
	r, err := newRecords(s.Name, block, data)
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	if d.intact, d.Gaps = r.sift(); whole && len(d.Gaps) == 0 {
		return nil, nil
	}
	return d, nil
}

// Repairable returns an error that says what to do instead, if the stream's blocks must not be rewritten.
func (s *Stream) Repairable() error {
	switch {
	case s.Encrypted:
		return fmt.Errorf("store: stream %s is encrypted, so its messages cannot be checked: restore it from a backup", s.Name)
	case s.Replicas == 0:
		return fmt.Errorf("store: the settings of stream %s in meta.inf cannot be read: rebuild the stream from a replica, or restore it from a backup", s.Name)
	case s.Replicas > 1:
		return fmt.Errorf("store: stream %s has %d replicas: a repair could lose jobs, so rebuild this replica from the other replicas", s.Name, s.Replicas)
	}
	return nil
}

// Repair rewrites a damaged block with its intact records. It returns the file in which the original is kept.
func (s *Stream) Repair(d *Damage) (kept string, err error) {
	if err := s.Repairable(); err != nil {
		return "", err
	}
	like, err := os.Stat(d.File)
	if err == nil {
		kept, err = writeNew(s.Folder, filepath.Base(d.File)+".*.damaged", d.original, like)
	}
	for _, name := range indexes { // they go first, so that they never describe another block than the one on disk
		if err == nil {
			if err = os.Remove(filepath.Join(s.Folder, blockFolder, name)); errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		}
	}
	var repaired string
	if err == nil {
		repaired, err = writeNew(s.Folder, filepath.Base(d.File)+".*.repaired", d.intact, like)
	}
	if err == nil {
		err = os.Rename(repaired, d.File)
	}
	if err != nil {
		return "", fmt.Errorf("store: repairing %s: %w", d.File, err)
	}
	return kept, nil
}

// writeNew writes and syncs a file with a new name that matches a pattern. It gets the mode and the owner of another file, because the
// server may run as another user than this command.
func writeNew(folder, pattern string, content []byte, like fs.FileInfo) (path string, err error) {
	f, err := os.CreateTemp(folder, pattern)
	if err != nil {
		return "", err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chmod(like.Mode().Perm()), chownLike(f, like), f.Sync(), f.Close()); err != nil {
		_ = os.Remove(f.Name())
	}
	return f.Name(), err
}
