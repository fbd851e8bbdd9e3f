package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// lockFile and dataDir are what an embedded server keeps in its store_dir. Anything else there may be the
	// operator's.
	lockFile, dataDir = "fairlead.lock", "jetstream"
	// mostNamedFiles is how many foreign files an error names.
	mostNamedFiles = 3
)

// serverFileTypes are the extensions of the files that the server opens. It ignores others, such as an operator's notes.
var serverFileTypes = []string{".blk", ".dat", ".db", ".inf", ".lock", ".sum", ".tmp"}

// CheckOwner returns an error if this process must not open the embedded store, because of who owns its files:
//
//   - Root must not open a store that another user's agent has created. That agent could not read root's files.
//   - Another user must be able to use all files. The server would start without the streams that it cannot load.
//
// A share that maps owners, as NFS does for root, gives this process's files to another user. Those are not foreign.
func (f Folder) CheckOwner() error {
	storeDir := string(f)
	self := ownerOfNewFiles(storeDir)
	if os.Geteuid() != 0 {
		return checkForeignFiles(storeDir, self)
	}
	// The folder's own owner proves nothing, because a volume may belong to anyone. The first server creates this file.
	uid, known := ownerOf(filepath.Join(storeDir, lockFile))
	if !known || uid == 0 || uid == self {
		return nil // the server reports a folder that it cannot use
	}
	return fmt.Errorf("the store %s belongs to the user %s, whose agent could not read the files that root writes: run this command as that user "+
		"(runuser -u %[2]s -- COMMAND). If root is to use the store from now on, first run: chown -R root %[1]s", storeDir, userName(uid))
}

// ownerOfNewFiles returns the user who gets the files that this process creates in dir. If it cannot create one, that
// is taken to be its own user.
func ownerOfNewFiles(dir string) int {
	if probe, err := os.CreateTemp(dir, "fairlead.owner."); err == nil {
		probe.Close()
		defer os.Remove(probe.Name())
		if uid, known := ownerOf(probe.Name()); known {
			return uid
		}
	}
	return os.Geteuid()
}

// checkForeignFiles returns an error that names the server's files and folders that belong to another user, and that
// this process cannot read and write. self is the owner of this process's new files.
func checkForeignFiles(storeDir string, self int) error {
	var foreign []string
	check := func(name string, access uint32) {
		if uid, denied := deniedBy(filepath.Join(storeDir, name), access); denied && uid != self {
			foreign = append(foreign, fmt.Sprintf("%s (owner %s)", name, userName(uid)))
		}
	}
	check(".", unix.X_OK)
	visit := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // the server reports what else is wrong with its files
		case entry.IsDir() && entry.Name() == "lost+found":
			return fs.SkipDir
		case entry.IsDir():
			check(name, unix.R_OK|unix.W_OK|unix.X_OK)
		case slices.Contains(serverFileTypes, filepath.Ext(name)):
			check(name, unix.R_OK|unix.W_OK)
		}
		return nil
	}
	for _, name := range []string{lockFile, dataDir} {
		_ = fs.WalkDir(os.DirFS(storeDir), name, visit) // visit returns no error
	}
	if len(foreign) == 0 {
		return nil
	}
	if more := len(foreign) - mostNamedFiles; more > 0 {
		foreign = append(foreign[:mostNamedFiles], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("the store %s has files of another user, which the user %s cannot use: %s. Nothing was changed. "+
		"If the store is meant for this user, run as root: chown -R %[2]s %[1]s", storeDir, userName(os.Geteuid()), strings.Join(foreign, ", "))
}

// deniedBy returns the owner of path, and whether that is another user who denies this process the given access.
func deniedBy(path string, access uint32) (uid int, denied bool) {
	uid, known := ownerOf(path)
	if !known || uid == os.Geteuid() {
		return uid, false
	}
	return uid, errors.Is(unix.Faccessat(unix.AT_FDCWD, path, access, unix.AT_EACCESS), unix.EACCES)
}

func ownerOf(path string) (uid int, known bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return int(stat.Uid), true
}

// userName returns the name of a user, or the number if the system knows no name.
func userName(uid int) string {
	id := fmt.Sprint(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
