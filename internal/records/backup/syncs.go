package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// streamsDir returns the folder in which an embedded server has a folder for each stream.
func streamsDir(storeDir string) string { return filepath.Join(storeDir, "jetstream", "$G", "streams") }

// ForRestore returns the configuration with which to restore b. An embedded server runs without syncs, because it would
// otherwise sync each message. The restore syncs the whole store instead. But if the store has a stream that the restore
// leaves alone, the server keeps its setting, so that a power cut cannot harm that stream.
func (b *Verified) ForRestore(cfg *config.Config) *config.Config {
	if cfg.NATS.Embedded == nil {
		return cfg
	}
	existing, _ := os.ReadDir(streamsDir(cfg.NATS.Embedded.StoreDir)) // a new store has no such folder
	for _, folder := range existing {
		if !slices.ContainsFunc(b.Streams, func(s savedStream) bool { return s.Name == folder.Name() }) {
			return cfg
		}
	}
	changed, server := *cfg, *cfg.NATS.Embedded
	server.SyncInterval, changed.NATS.Embedded = time.Hour, &server
	return &changed
}

// maySyncEachMessage reports whether the server may sync each message of the upload. It does not for a stream with
// several replicas.
func (in *Installation) maySyncEachMessage(u *upload) bool {
	if e := in.config.NATS.Embedded; e != nil && e.SyncInterval != config.SyncAlways {
		return false
	}
	return u.Config.Storage == jetstream.FileStorage && u.Config.Replicas <= 1
}

// SyncStore writes all files and folders of an embedded server's store to the disk. The server may be running. For an
// external server, it does nothing.
func (in *Installation) SyncStore() error {
	e := in.config.NATS.Embedded
	if e == nil {
		return nil
	}
	// With the final dot, the walk follows a symbolic link to the data.
	err := filepath.WalkDir(filepath.Join(e.StoreDir, "jetstream")+"/.", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (entry.IsDir() || entry.Type().IsRegular()) {
			err = syncPath(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		}
		return err
	})
	if err = errors.Join(err, syncPath(e.StoreDir)); err != nil {
		return fmt.Errorf("the store %s cannot be synced: %w", e.StoreDir, err)
	}
	return nil
}

func syncPath(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}
