package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/internal/base/durable"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
)

// These are the file names in a backup folder. Each stream has one file, named after the stream.
const (
	manifestFile = "manifest.json"
	sumsFile     = "SHA256SUMS" // in the format of sha256sum; it is written last
	draftFile    = "INCOMPLETE" // locked while a backup is written, then renamed to sumsFile
	streamSuffix = ".arc.s2"
	rawSuffix    = ".part" // a stream's copy before it is reconciled

	manifestFormat = 1
)

// manifest describes a backup.
type manifest struct {
	Format  int           `json:"format"`
	Began   time.Time     `json:"began"`
	Prefix  string        `json:"prefix"`
	Bucket  string        `json:"bucket"`
	Streams []savedStream `json:"streams"` // in the order in which they are restored
	// Inexact names the streams from which messages were removed before the last round could read them. Backups from
	// versions before 0.6.0 lack this field.
	Inexact []string `json:"inexact,omitempty"`
}

// inexactWarning returns the part of a message that explains why the backup may lack jobs.
func (m *manifest) inexactWarning() string {
	return "may lack jobs, because messages were removed from " + strings.Join(m.Inexact, ", ") + " before they could be read"
}

// savedStream describes one stream of a backup.
type savedStream struct {
	Name   string   `json:"name"`
	Config settings `json:"config"`
	contents
	// LastSeq is the highest sequence that the stream had assigned. That message may have been removed.
	LastSeq uint64 `json:"last_seq"`
}

// contents holds statistics about the messages in one stream's backup file.
type contents struct {
	Messages      uint64 `json:"messages"`
	Bytes         uint64 `json:"bytes"`     // as a file store counts them
	FirstSeq      uint64 `json:"first_seq"` // 0 without messages
	Largest       int64  `json:"largest"`   // the size of the largest message's headers and payload
	maxPerSubject int64  // the most messages on one subject, if the stream limits that
}

// Summary says when a backup began, and how many streams and messages it holds.
type Summary struct {
	Began    time.Time
	Streams  int
	Messages uint64
}

func (m *manifest) summary() Summary {
	s := Summary{Began: m.Began, Streams: len(m.Streams)}
	for _, one := range m.Streams {
		s.Messages += one.Messages
	}
	return s
}

// folder is the path of a backup's directory.
type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

// claim prepares the folder for a new backup, and removes the files of an interrupted one. It returns the draft file,
// which marks the backup as incomplete. The file is locked, to keep other backups out of the folder.
func (f folder) claim() (*os.File, error) {
	if err := durable.MkdirAll(string(f), 0o700); err != nil {
		return nil, err
	}
	if _, err := f.leftovers(); err != nil {
		return nil, err
	}
	draft, err := os.OpenFile(f.path(draftFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err = unix.Flock(int(draft.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		draft.Close()
		return nil, fmt.Errorf("another backup is being written to %s", f)
	} // go on if the file system does not support locks
	if err := errors.Join(f.clear(), draft.Truncate(0)); err != nil {
		draft.Close()
		return nil, err
	}
	return draft, nil
}

// leftovers returns the files of an interrupted backup. It fails if the folder holds anything else.
func (f folder) leftovers() (names []string, err error) {
	if f.has(sumsFile) {
		return nil, fmt.Errorf("%s already holds a backup: choose a new folder", f)
	}
	entries, err := os.ReadDir(string(f))
	interrupted := f.has(draftFile)
	for _, e := range entries {
		switch name := e.Name(); {
		case name == draftFile, name == "lost+found":
		case interrupted && (name == manifestFile || strings.HasSuffix(name, streamSuffix) || strings.HasSuffix(name, rawSuffix)):
			names = append(names, name)
		default:
			return nil, fmt.Errorf("%s is not empty (it holds %q): choose a new folder", f, name)
		}
	}
	return names, err
}

// clear removes the files of an interrupted backup, except for the draft file.
func (f folder) clear() error {
	names, err := f.leftovers()
	for _, name := range names {
		err = errors.Join(err, os.Remove(f.path(name)))
	}
	return err
}

func (f folder) has(name string) bool {
	_, err := os.Lstat(f.path(name))
	return err == nil
}

func (f folder) create(name string) (*os.File, error) {
	return os.OpenFile(f.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// write creates the named file in the backup folder, has the callback write its content, and syncs it to disk.
func (f folder) write(name string, fill func(io.Writer) error) error {
	file, err := f.create(name)
	if err != nil {
		return err
	}
	return errors.Join(fill(file), file.Sync(), file.Close())
}

// entries returns an iterator over the messages in the named file of the backup folder.
func (f folder) entries(ctx context.Context, name string) streamfile.Entries {
	return func(visit func(streamfile.Entry) error) error {
		file, err := os.Open(f.path(name))
		if err != nil {
			return err
		}
		defer file.Close()
		return streamfile.Read(interruptible{ctx, file}, visit)
	}
}

// interruptible is a reader that stops when its context ends.
type interruptible struct {
	ctx context.Context
	io.Reader
}

// Read fails once the context has ended, and otherwise reads from the underlying reader.
func (r interruptible) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// seal completes a backup. It writes the manifest, writes all checksums to the draft file, and renames that to
// sumsFile. The rename is the step that marks the backup as complete.
func (f folder) seal(ctx context.Context, m *manifest, draft *os.File) error {
	err := f.write(manifestFile, func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(m)
	})
	if err != nil {
		return err
	}
	for _, name := range m.files() {
		line, err := f.checksumLine(ctx, name)
		if err == nil {
			_, err = draft.Write(line)
		}
		if err != nil {
			return err
		}
	}
	dir, err := os.Open(string(f))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := draft.Sync(); err != nil {
		return err
	}
	return errors.Join(os.Rename(f.path(draftFile), f.path(sumsFile)), dir.Sync())
}

func (m *manifest) files() []string {
	names := []string{manifestFile}
	for _, s := range m.Streams {
		names = append(names, s.Name+streamSuffix)
	}
	return names
}

func (f folder) checksumLine(ctx context.Context, name string) ([]byte, error) {
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, interruptible{ctx, file})
	return fmt.Appendf(nil, "%x  %s\n", sum.Sum(nil), name), err
}

// Verified is a backup whose files are all present and intact.
type Verified struct {
	folder folder
	manifest
}

// Verify checks every file of the backup in dir against its checksum, and returns the backup if all are intact.
func Verify(ctx context.Context, dir string) (*Verified, error) {
	b := &Verified{folder: folder(dir)}
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("the backup cannot be read: %w", err)
	}
	sums, err := os.ReadFile(b.folder.path(sumsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the backup in %s is incomplete, or was not made by \"fairlead backup create\": the file %s is missing", dir, sumsFile)
	} else if err != nil {
		return nil, fmt.Errorf("the backup cannot be read: %w", err)
	}
	if sums, err = b.folder.verifyFile(ctx, manifestFile, sums); err != nil {
		return nil, err
	}
	if err := b.readManifest(); err != nil {
		return nil, err
	}
	for _, name := range b.files()[1:] {
		if sums, err = b.folder.verifyFile(ctx, name, sums); err != nil {
			return nil, err
		}
	}
	if len(sums) > 0 {
		return nil, fmt.Errorf("the backup in %s is damaged: %s has checksums for files that do not belong to the backup", dir, sumsFile)
	}
	return b, nil
}

// verifyFile checks the named file against the first line of the given checksum list, and returns the remaining lines.
func (f folder) verifyFile(ctx context.Context, name string, sums []byte) ([]byte, error) {
	line, err := f.checksumLine(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the backup in %s is incomplete: %s is missing", f, name)
	} else if err != nil {
		return nil, fmt.Errorf("the backup cannot be read: %w", err)
	}
	rest, equal := bytes.CutPrefix(sums, line)
	if !equal {
		return nil, fmt.Errorf("the backup in %s is damaged: %s does not match its checksum in %s", f, name, sumsFile)
	}
	return rest, nil
}

func (b *Verified) readManifest() error {
	text, err := os.ReadFile(b.folder.path(manifestFile))
	if err == nil {
		err = json.Unmarshal(text, &b.manifest)
	}
	switch {
	case b.Format > manifestFormat:
		return fmt.Errorf("a newer version of Fairlead wrote the backup in %s: restore the backup with that version", b.folder)
	case err != nil:
		return fmt.Errorf("the backup's file %s cannot be read: %w", b.folder.path(manifestFile), err)
	}
	return nil
}
