package testbinary

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// The go command reuses a test's result until a file changes that the test process itself has opened. It does not see
// the files that a compiler or an interpreter reads for the test. So the test process lists every folder of the module,
// and the go command then compares the name, size and modification time of each file in them.

// sources holds the paths of the files and folders at the top of the module. They are listed before the go command
// begins to record, because a listing of the root would make every git command invalidate the results.
var sources, errSources = listSources()

// DependOnModule makes go test run the package's tests again after any file of the module has changed. [Adopt], [Start]
// and [Agent] call it. It must be called during a test, because the go command records nothing before testing.M.Run.
func DependOnModule() error { return visitSourcesOnce() }

var visitSourcesOnce = sync.OnceValue(func() error {
	err := errSources
	for _, path := range sources {
		err = errors.Join(err, filepath.WalkDir(path, skipGenerated))
	}
	if err != nil {
		return fmt.Errorf("testbinary: list the module's files: %w", err)
	}
	return nil
})

// skipGenerated keeps a walk out of the folders that tools fill. It tolerates a folder that has just been removed.
func skipGenerated(_ string, entry fs.DirEntry, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && entry.IsDir() && slices.Contains([]string{"node_modules", "__pycache__", ".venv"}, entry.Name()):
		return fs.SkipDir
	}
	return err
}

// listSources returns the top-level paths of the working directory's module, apart from git's folder and the output of
// builds and agents. Outside a module, it returns none.
func listSources() (paths []string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		if filepath.Dir(root) == root {
			return nil, nil
		}
		root = filepath.Dir(root)
	}
	entries, err := os.ReadDir(root)
	for _, entry := range entries {
		if !slices.Contains([]string{".git", "bin", "data", "dist"}, entry.Name()) {
			paths = append(paths, filepath.Join(root, entry.Name()))
		}
	}
	return paths, err
}
