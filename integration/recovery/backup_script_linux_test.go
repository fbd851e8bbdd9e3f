//go:build long

package recovery

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// nightlyBackup runs the package's script with dir as its working folder.
func nightlyBackup(t *testing.T, dir, config, folder, keep string) (output string, code int) {
	t.Helper()
	script, err := filepath.Abs("../../deploy/systemd/backup.sh")
	if err != nil {
		t.Fatal(err)
	}
	harness.ReadText(t, script) // makes the script an input of Go's test cache
	cmd := exec.Command("sh", script, config, folder, keep)
	cmd.Dir = dir
	return runToEnd(t, cmd, "PATH="+filepath.Dir(harness.Fairlead)+":"+os.Getenv("PATH"))
}

// makeFolders creates the named folders in dir, and returns dir.
func makeFolders(t *testing.T, dir string, names ...string) string {
	t.Helper()
	for _, name := range names {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// listBackups returns the names in folder, separated by commas. NEW stands for the backup that "latest" links to.
func listBackups(t *testing.T, folder string) string {
	t.Helper()
	entries, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	latest, _ := os.Readlink(filepath.Join(folder, "latest"))
	var names []string
	for _, e := range entries {
		if e.Name() == latest {
			names = append(names, "NEW")
		} else {
			names = append(names, e.Name())
		}
	}
	return strings.Join(names, ", ")
}

func TestTheNightlyBackupRemovesOnlyItsOwnOldBackups(t *testing.T) {
	harness.Parallel(t)
	file, home := embeddedFile(t, "store_dir: data"), harness.TempDir(t)
	if output, code := fairleadIn(t, home, "run", "--config", file, "--", "true"); code != 0 {
		t.Fatal(output)
	}
	const first, second, future = "2020-01-01T030000Z", "2020-01-02T030000.123Z", "2999-01-01T030000Z"
	for name, c := range map[string]struct {
		before      []string
		keep, after string
		code        int
	}{
		"the newest stay":           {[]string{first, second}, "2", second + ", NEW, latest", 0},
		"fewer than the count":      {[]string{first}, "7", first + ", NEW, latest", 0},
		"a count of zero":           {[]string{first}, "0", first, 2},
		"a count that is a word":    {[]string{first}, "all", first, 2},
		"a name with spaces":        {[]string{first, first + " mine Z", "mine"}, "1", first + " mine Z, NEW, latest, mine", 0},
		"a clock that was put back": {[]string{future}, "1", "NEW, latest", 0},
	} {
		t.Run(name, func(t *testing.T) {
			folder := makeFolders(t, filepath.Join(harness.TempDir(t), "my backups"), c.before...)
			output, code := nightlyBackup(t, home, file, folder, c.keep)
			harness.Equal(t, "the exit code after "+output, code, c.code)
			harness.Equal(t, "the folder", listBackups(t, folder), c.after)
		})
	}
}
