package store

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/embedded"
)

// addressFile holds the path of the app socket of the agent that has last opened the store.
const addressFile = "fairlead.address"

// A Folder is the absolute path of an embedded server's store_dir. The configured path may be relative to the
// working folder, and a message that quoted it would not show which store is meant.
type Folder string

// FolderOf returns the folder of e. It stays relative only if this process cannot use the absolute path.
func FolderOf(e *config.Embedded) Folder {
	// Unlike os.Getwd, this never returns a path with a symbolic link, after which ".." would lead to another folder.
	working, err := syscall.Getwd()
	if err == nil {
		_, err = os.Stat(working)
	}
	if err != nil || filepath.IsAbs(e.StoreDir) {
		return Folder(e.StoreDir)
	}
	return Folder(filepath.Join(working, e.StoreDir))
}

// WithFolder returns a copy of cfg in which an embedded server's store_dir is its Folder.
func WithFolder(cfg *config.Config) *config.Config {
	resolved := *cfg
	if cfg.NATS.Embedded != nil {
		e := *cfg.NATS.Embedded
		e.StoreDir, resolved.NATS.Embedded = string(FolderOf(&e)), &e
	}
	return &resolved
}

// Prepare returns the settings with which to connect to NATS. For an embedded server, it logs whether the server
// will create its store, and fails if another process uses that store.
func Prepare(cfg *config.Config, log hclog.Logger) (config.NATS, error) {
	n := WithFolder(cfg).NATS
	if n.Embedded == nil {
		return n, nil
	}
	folder := Folder(n.Embedded.StoreDir)
	if err := folder.CheckUnused(); err != nil {
		return n, err
	}
	if folder.IsEmpty() {
		log.Info("creating a new, empty store", "store_dir", string(folder))
	} else {
		log.Info("opening the store", "store_dir", string(folder))
	}
	return n, nil
}

func (f Folder) streamsDir() string { return filepath.Join(string(f), dataDir, "$G", "streams") }

// IsEmpty reports whether the folder is known to hold no stream.
func (f Folder) IsEmpty() bool {
	streams, err := os.ReadDir(f.streamsDir())
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(streams) == 0
}

// RecordAddress tells processes that find the store in use where its agent listens.
func (f Folder) RecordAddress(socket string) {
	if absolute, err := filepath.Abs(socket); err == nil {
		_ = os.WriteFile(filepath.Join(string(f), addressFile), []byte(absolute), 0o600) // only the advice in an error needs it
	}
}

// CheckUnused returns an error if another process runs a server on the store. The error says how to share that
// process's agent, because a second store would be a separate set of queues.
func (f Folder) CheckUnused() error {
	if !embedded.InUse(string(f)) {
		return nil
	}
	address := " set to its listen.socket"
	if socket, err := os.ReadFile(filepath.Join(string(f), addressFile)); err == nil {
		if conn, err := net.DialTimeout("unix", string(socket), time.Second); err == nil { // the file outlasts its agent
			conn.Close()
			address = "=unix://" + string(socket)
		}
	}
	return fmt.Errorf("the embedded store %s is in use by another process, and only one can open it. To share the queues of the agent that runs there, "+
		`start your program or command without "fairlead run", and with FAIRLEAD_SOCKET%s. Otherwise stop that agent first`, f, address)
}
