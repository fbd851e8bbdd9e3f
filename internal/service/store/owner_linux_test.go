package store

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRootOpensAStoreWhoseOwnerAlsoGetsItsNewFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can create files as another user")
	}
	const owner, other = 54321, 54322
	for name, c := range map[string]struct {
		rootBecomes int
		folder      os.FileMode
		refused     bool
	}{
		"a share that maps root to the owner":      {owner, 0o777, false},
		"a share that maps root to another user":   {other, 0o777, true},
		"a share on which root can create nothing": {other, 0o755, true},
		"a local disk": {0, 0o777, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			lock := filepath.Join(dir, lockFile)
			err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, c.folder), os.WriteFile(lock, nil, 0o600), os.Chown(lock, owner, owner))
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error)
			go func() {
				runtime.LockOSThread() // the thread ends with this goroutine, so no other one gets its user
				result <- errors.Join(unix.Setfsuid(c.rootBecomes), Folder(dir).CheckOwner())
			}()
			if err := <-result; (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "belongs to the user 54321") {
				t.Errorf("the check says %v, want a refusal: %v", err, c.refused)
			}
			if files, _ := os.ReadDir(dir); len(files) != 1 {
				t.Errorf("the check has left %v", files)
			}
		})
	}
}
