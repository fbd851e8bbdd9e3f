package store

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/durable"
)

const (
	blockFolder = "msgs"
	blockSuffix = ".blk"
	// keptSuffix is the suffix of the backup copies that a repair leaves in a stream's folder.
	keptSuffix = ".damaged"

	settingsFile    = "meta.inf"
	settingsSumFile = "meta.sum"
)

// timerIndexes lists the files, other than indexFile, that the server derives from the blocks. The server rebuilds any
// of these files that is missing.
var timerIndexes = []string{"thw.db", "sched.db"}

// Stream describes the folder in which nats-server stores one stream.
type Stream struct {
	Name, Folder string
	Blocks       []int // the numbers of its block files, in ascending order
	Encrypted    bool  // encrypted blocks cannot be checked
	Replicas     int   // 0 if its settings cannot be read

	maxAge time.Duration // 0 if its messages do not expire
}

// Find returns the streams that are stored in or below folder, ordered by their paths.
func Find(folder string) (streams []Stream, err error) {
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		absolute, err := filepath.Abs(path)
		if err != nil || filepath.Base(filepath.Dir(absolute)) != "streams" {
			return err
		}
		if strings.HasPrefix(entry.Name(), ".") { // the server was deleting this stream, and finishes that when it starts
			return filepath.SkipDir
		}
		s, err := openStream(absolute)
		if errors.Is(err, fs.ErrNotExist) { // not a stream: an account can also be named "streams"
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

// openStream reads the block numbers and the settings of the stream in folder. Unreadable settings are not an error,
// but leave Replicas at 0.
func openStream(folder string) (Stream, error) {
	s := Stream{Name: filepath.Base(folder), Folder: folder}
	files, err := os.ReadDir(filepath.Join(folder, blockFolder))
	if errors.Is(err, fs.ErrNotExist) && exists(filepath.Join(folder, settingsFile)) {
		err = nil // a stream that has lost all its blocks
	}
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
	s.Encrypted = exists(filepath.Join(folder, "meta.key"))
	var settings struct {
		Replicas int           `json:"num_replicas"`
		MaxAge   time.Duration `json:"max_age"`
	}
	if text, err := os.ReadFile(filepath.Join(folder, settingsFile)); err == nil && json.Unmarshal(text, &settings) == nil {
		s.Replicas, s.maxAge = settings.Replicas, settings.MaxAge
	}
	return s, nil
}

func (s *Stream) file(block int) string {
	return filepath.Join(s.Folder, blockFolder, strconv.Itoa(block)+blockSuffix)
}

// serverFolder returns the "jetstream" folder in the server's store_dir, which contains the streams of all accounts.
func (s *Stream) serverFolder() string {
	folder, err := filepath.EvalSymlinks(s.Folder)
	if err != nil {
		folder = s.Folder
	}
	return filepath.Dir(filepath.Dir(filepath.Dir(folder)))
}

// Repairable returns nil if the stream's blocks may be rewritten. If the stream is encrypted or replicated, or its
// settings are unreadable, it returns an error that tells the user what to do instead.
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

// Repair fixes the damage d. It rewrites a damaged block with its intact records, makes the server forget a lost block,
// or restores the checksum of the settings. kept is the path of a copy of a rewritten block's original content, and is
// "" for the other repairs. Call [Reserve] first.
func (s *Stream) Repair(d *Damage) (kept string, err error) {
	if err := cmp.Or(s.Repairable(), d.Repairable()); err != nil {
		return "", err
	}
	like, err := os.Stat(filepath.Join(s.Folder, settingsFile))
	if err == nil && len(d.original) > 0 {
		kept, err = writeNew(s.Folder, filepath.Base(d.File)+".*"+keptSuffix, d.original, like)
	}
	// Drop the indexes first, so that they never describe a block that differs from the one on disk.
	if err == nil && d.Kind != NoChecksum {
		err = s.dropIndexes(like)
	}
	err = cmp.Or(err, s.syncFolders()) // the copy must also be on disk before its original goes
	if err == nil && d.remove {
		err = removeIfPresent(d.File)
	} else if err == nil {
		err = s.replace(d.File, d.intact, like)
	}
	if err = cmp.Or(err, s.syncFolders()); err != nil {
		return "", fmt.Errorf("store: repairing %s: %w", d.File, err)
	}
	return kept, nil
}

// syncFolders makes the changes in the stream's folders last. The blocks' folder may be missing.
func (s *Stream) syncFolders() error {
	err := durable.SyncFolder(filepath.Join(s.Folder, blockFolder))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, durable.SyncFolder(s.Folder))
}

// dropIndexes removes the stream's index files, so that the server rebuilds them. The main index is moved into the
// stream's folder instead of being deleted, because it shows what was lost. If the blocks' folder is missing,
// dropIndexes creates it with the owner of like.
func (s *Stream) dropIndexes(like fs.FileInfo) error {
	folder := filepath.Join(s.Folder, blockFolder)
	if !exists(folder) {
		return makeFolder(folder, like)
	}
	err := os.Rename(filepath.Join(folder, indexFile), filepath.Join(s.Folder, indexFile+keptSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, name := range timerIndexes {
		err = errors.Join(err, removeIfPresent(filepath.Join(folder, name)))
	}
	return err
}

// replace atomically replaces file with content. The new file gets the mode and owner of like.
func (s *Stream) replace(file string, content []byte, like fs.FileInfo) error {
	repaired, err := writeNew(s.Folder, filepath.Base(file)+".*.repaired", content, like)
	if err != nil {
		return err
	}
	return os.Rename(repaired, file)
}

func removeIfPresent(file string) error {
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// makeFolder creates folder with the same owner as the file described by like.
func makeFolder(folder string, like fs.FileInfo) error {
	if err := os.Mkdir(folder, 0o700); err != nil {
		return err
	}
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	return errors.Join(chownLike(f, like), f.Close())
}

// writeNew writes content to a new file in folder, syncs it, and returns its path. The name is generated from pattern,
// as in os.CreateTemp. The file gets the mode and owner of like, because the server may run as a different user than
// this command.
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
