package agent

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"syscall"
)

// checkStoreOwner returns an error if root is about to open an embedded store that another user's agent has created.
// That agent could not read the files that root's server would write.
func checkStoreOwner(storeDir string) error {
	// The folder's own owner proves nothing, because a volume may belong to anyone. The first server creates this file.
	info, err := os.Stat(filepath.Join(storeDir, "fairlead.lock"))
	if err != nil || os.Geteuid() != 0 {
		return nil // the server reports a folder that it cannot use
	}
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known || stat.Uid == 0 {
		return nil
	}
	owner := fmt.Sprint(stat.Uid)
	if u, err := user.LookupId(owner); err == nil {
		owner = u.Username
	}
	return fmt.Errorf("the store %s belongs to the user %s, whose agent could not read the files that root writes: run this command as that user (runuser -u %[2]s -- COMMAND)", storeDir, owner)
}
