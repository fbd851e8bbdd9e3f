package store

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/internal/nats/embedded"
)

// Reserve locks the stores that contain streams, so that no embedded server can start on them until release is called.
// It returns an error if it detects that a server is already using one of the stores.
func Reserve(streams []Stream) (release func(), err error) {
	var roots []string
	for i := range streams {
		roots = append(roots, streams[i].serverFolder())
	}
	slices.Sort(roots)
	var unlocks []func()
	release = func() {
		for _, unlock := range unlocks {
			unlock()
		}
	}
	for _, root := range slices.Compact(roots) {
		unlock, err := embedded.Reserve(filepath.Dir(root))
		if err == nil {
			unlocks = append(unlocks, unlock)
			err = checkNoOpenBlocks(root)
		}
		if err != nil {
			release()
			return nil, fmt.Errorf("store: %w", err)
		}
	}
	return release, nil
}

// checkNoOpenBlocks returns an error if a process has any block file under root open for writing. It checks all of the
// server's streams and replication logs, because a running server closes the files of an idle stream.
func checkNoOpenBlocks(root string) error {
	blocks, _ := fs.Glob(os.DirFS(root), "*/*/*/"+blockFolder+"/*"+blockSuffix)
	for _, block := range blocks {
		if file := filepath.Join(root, block); openForWriting(file) {
			return fmt.Errorf("the store is in use, because a process has %s open for writing: stop the NATS server first", file)
		}
	}
	return nil
}
