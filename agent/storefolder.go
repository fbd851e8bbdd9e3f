package agent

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

	"github.com/fairlead/fairlead/agent/broker/embedded"
	"github.com/fairlead/fairlead/config"
)

// storeAddressFile holds the path of the app socket of the agent that has last opened the store.
const storeAddressFile = "fairlead.address"

// A storeFolder is the absolute path of an embedded server's store_dir. The configured path may be relative to the
// working folder, and a message that quoted it would not show which store is meant.
type storeFolder string

// storeFolderOf returns the folder of e. It stays relative only if this process cannot use the absolute path.
func storeFolderOf(e *config.Embedded) storeFolder {
	// Unlike os.Getwd, this never returns a path with a symbolic link, after which ".." would lead to another folder.
	working, err := syscall.Getwd()
	if err == nil {
		_, err = os.Stat(working)
	}
	if err != nil || filepath.IsAbs(e.StoreDir) {
		return storeFolder(e.StoreDir)
	}
	return storeFolder(filepath.Join(working, e.StoreDir))
}

// withStoreFolder returns a copy of cfg in which an embedded server's store_dir is its storeFolder.
func withStoreFolder(cfg *config.Config) *config.Config {
	resolved := *cfg
	if cfg.NATS.Embedded != nil {
		e := *cfg.NATS.Embedded
		e.StoreDir, resolved.NATS.Embedded = string(storeFolderOf(&e)), &e
	}
	return &resolved
}

// prepareStore returns the settings with which to connect to NATS. For an embedded server, it logs whether the server
// will create its store, and fails if another process uses that store.
func prepareStore(cfg *config.Config, log hclog.Logger) (config.NATS, error) {
	n := withStoreFolder(cfg).NATS
	if n.Embedded == nil {
		return n, nil
	}
	store := storeFolder(n.Embedded.StoreDir)
	if err := store.checkUnused(); err != nil {
		return n, fmt.Errorf("%w: %w", ErrBroker, err)
	}
	if store.isEmpty() {
		log.Info("creating a new, empty store", "store_dir", string(store))
	} else {
		log.Info("opening the store", "store_dir", string(store))
	}
	return n, nil
}

// isEmpty reports whether the folder is known to hold no stream.
func (s storeFolder) isEmpty() bool {
	streams, err := os.ReadDir(filepath.Join(string(s), storeDataDir, "$G", "streams"))
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(streams) == 0
}

// recordAddress tells processes that find the store in use where its agent listens.
func (s storeFolder) recordAddress(socket string) {
	if absolute, err := filepath.Abs(socket); err == nil {
		_ = os.WriteFile(filepath.Join(string(s), storeAddressFile), []byte(absolute), 0o600) // only the advice in an error needs it
	}
}

// checkUnused returns an error if another process runs a server on the store. The error says how to share that
// process's agent, because a second store would be a separate set of queues.
func (s storeFolder) checkUnused() error {
	if !embedded.InUse(string(s)) {
		return nil
	}
	address := " set to its listen.socket"
	if socket, err := os.ReadFile(filepath.Join(string(s), storeAddressFile)); err == nil {
		if conn, err := net.DialTimeout("unix", string(socket), time.Second); err == nil { // the file outlasts its agent
			conn.Close()
			address = "=unix://" + string(socket)
		}
	}
	return fmt.Errorf("the embedded store %s is in use by another process, and only one can open it. To share the queues of the agent that runs there, "+
		`start your program or command without "fairlead run", and with FAIRLEAD_SOCKET%s. Otherwise stop that agent first`, s, address)
}
