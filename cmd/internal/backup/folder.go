package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/internal/base/durable"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
)

// These are the names of the files in a backup's folder.
const (
	metaFile          = "backup.json"
	archiveFile       = "stream.arc.s2"
	legacyArchiveFile = "stream.tar.s2" // written instead of archiveFile by servers before 2.15
)

// folder is a backup directory created by "nats backup stream", with its parsed metadata.
type folder struct {
	dir    string
	meta   map[string]json.RawMessage // every field of metaFile, so that unknown ones are preserved
	config server.StreamConfig
	state  server.StreamState
}

type (
	entry   = streamfile.Entry
	entries = streamfile.Entries
)

// openFolder reads the metadata of the backup in dir. It fails for a backup from a server older than 2.15.
func openFolder(dir string) (*folder, error) {
	if _, err := os.Stat(filepath.Join(dir, legacyArchiveFile)); err == nil {
		return nil, fmt.Errorf("%s cannot be rewritten, because a nats-server older than 2.15 created it: restore it unchanged", dir)
	}
	text, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err != nil {
		return nil, fmt.Errorf("%s was not created by \"nats backup stream\": %w", dir, err)
	}
	f := &folder{dir: dir}
	if err = json.Unmarshal(text, &f.meta); err == nil {
		err = errors.Join(json.Unmarshal(f.meta["config"], &f.config), json.Unmarshal(f.meta["state"], &f.state))
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged, or its backup did not finish: %w", filepath.Join(dir, metaFile), err)
	}
	return f, nil
}

// forEach calls visit for each entry in the backup's archive, except for the stream state and the end marker. It stops
// at the first error.
func (f *folder) forEach(visit func(entry) error) error {
	file, err := os.Open(filepath.Join(f.dir, archiveFile))
	if err != nil {
		return err
	}
	defer file.Close()
	if err = streamfile.Read(file, visit); errors.Is(err, streamfile.ErrDamaged) {
		return fmt.Errorf("%s is %w", file.Name(), err)
	}
	return err
}

// write creates a backup in the new folder target, with f's metadata but the given stream state and entries. It removes
// target again if the write fails.
func (f *folder) write(target string, state server.StreamState, all entries) (err error) {
	if err := durable.MkdirAll(filepath.Dir(filepath.Clean(target)), 0o700); err != nil {
		return err
	}
	if err := os.Mkdir(target, 0o700); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: choose a new folder", target)
	} else if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(target))
		}
	}()
	if err := createSynced(filepath.Join(target, archiveFile), func(w io.Writer) error { return streamfile.Write(w, state, all) }); err != nil {
		return err
	}
	meta := maps.Clone(f.meta)
	meta["state"], _ = json.Marshal(state) // cannot fail: the state has only numbers and times
	// Write the metadata last, because the nats tool treats a folder without it as an unfinished backup.
	if err := createSynced(filepath.Join(target, metaFile), func(w io.Writer) error { return json.NewEncoder(w).Encode(meta) }); err != nil {
		return err
	}
	return errors.Join(durable.SyncFolder(target), durable.SyncFolder(filepath.Join(target, "..")))
}

// createSynced creates a new file at path, calls fill to write its content, and syncs it to disk.
func createSynced(path string, fill func(io.Writer) error) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(fill(file), file.Sync(), file.Close())
}
