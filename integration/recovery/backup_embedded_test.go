//go:build long

package recovery

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// embeddedFile writes the configuration of an agent whose embedded server has the given settings, and returns its path.
func embeddedFile(t *testing.T, settings string) string {
	t.Helper()
	file := filepath.Join(harness.TempDir(t), "fairlead.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "nats: {embedded: {%s}}\nqueues: [{name: q}]\n", settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// besideAgent runs a command of fairlead as the app of an agent, whose own sockets are then in a private folder.
func besideAgent(t *testing.T, file string, args ...string) (output string, code int) {
	t.Helper()
	stdout, stderr, code := harness.Command(t, nil, append([]string{"run", "--config", file, "--", harness.Fairlead}, args...)...)
	return stdout + stderr, code
}

func TestAnEmbeddedServerIsBackedUpAndRestored(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.Settings{Dir: harness.TempDir(t), YAML: "queues: [{name: q}, {name: fast, storage: {type: memory}}]\n"}
	a := harness.StartAgent(t, s)
	a.Submit("kept")
	dir := backupOf(a)
	a.Submit("dropped")
	wantRefusal(t, "an agent is using the store", "backup", "restore", dir, "--replace", "--config", configPath(a))
	a.Stop()
	a.MustRun("backup", "restore", dir, "--replace", "--config", configPath(a))
	harness.Equal(t, "the jobs", harness.StartAgent(t, s).States("key=acme"), "kept:waiting")
}

func TestOnlyTheAgentsUserReachesItsEmbeddedServer(t *testing.T) {
	harness.Parallel(t)
	store := harness.TempDir(t)
	file, socket := embeddedFile(t, "store_dir: "+store), filepath.Join(store, "nats.sock")
	// A killed agent leaves its socket behind.
	killed := exec.CommandContext(t.Context(), harness.Fairlead, "run", "--config", file, "--", "sh", "-c", "kill -KILL $PPID")
	harness.Start(t, "killed agent", killed, "TMPDIR="+harness.TempDir(t)).Wait(harness.Timeout)
	info, err := os.Lstat(socket)
	if err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "the socket's mode", info.Mode(), fs.ModeSocket|0o600)

	output, code := besideAgent(t, file, "backup", "create", harness.TempDir(t), "--config", file)
	harness.WantText(t, output, "saved 5 streams")
	harness.Equal(t, "the backup's exit code", code, 0)
	_, err = os.Lstat(socket)
	harness.Equal(t, "a stopped agent has removed the socket", os.IsNotExist(err), true)
}

func TestTheStoresSocketOpensOnceItCan(t *testing.T) {
	harness.Parallel(t)
	store := harness.TempDir(t)
	file, obstacle := embeddedFile(t, "store_dir: "+store), filepath.Join(store, "nats.sock")
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const script = `rm "$1"; until [ -S "$1" ]; do sleep 0.1; done; "$2" backup create "$3" --config "$4"`
	stdout, stderr, _ := harness.Command(t, nil, "run", "--config", file, "--", "sh", "-c", script, "sh", obstacle, harness.Fairlead, harness.TempDir(t), file)
	harness.WantText(t, stderr, "the store's socket cannot be opened")
	harness.WantText(t, stdout, "saved 5 streams")
}

func TestAStoreWithoutASocketIsBackedUpThroughItsPort(t *testing.T) {
	harness.Parallel(t)
	store := "store_dir: " + filepath.Join(harness.TempDir(t), strings.Repeat("x", 100))
	file := embeddedFile(t, store)
	output, code := besideAgent(t, file, "backup", "create", harness.TempDir(t), "--config", file)
	harness.WantText(t, output, "the path of store_dir is too long")
	harness.Equal(t, "the exit code without a port", code, 1)

	file = embeddedFile(t, fmt.Sprintf(`%s, listen: "127.0.0.1:%d"`, store, harness.FreePort(t)))
	output, code = besideAgent(t, file, "backup", "create", harness.TempDir(t), "--config", file)
	harness.WantText(t, output, "saved 5 streams")
	harness.Equal(t, "the exit code with a port", code, 0)
}

// The agent could not read the files that root's server would create.
func TestRootDoesNotOpenTheStoreOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		harness.SkipUnlessCI(t, "only root can give a store to another user")
	}
	harness.Parallel(t)
	store, backup := harness.TempDir(t), harness.TempDir(t)
	file := embeddedFile(t, "store_dir: "+store)
	if output, code := besideAgent(t, file, "backup", "create", backup, "--config", file); code != 0 {
		t.Fatal(output)
	}
	if err := os.Chown(filepath.Join(store, "fairlead.lock"), 54321, 54321); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"backup", "restore", backup, "--replace"}, {"backup", "create", harness.TempDir(t)}, {"setup", "--recreate", "q"}} {
		wantRefusal(t, "belongs to the user 54321", append(args, "--config", file)...)
	}
}
