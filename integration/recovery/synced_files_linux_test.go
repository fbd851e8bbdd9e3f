//go:build long

package recovery

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// wantSynced runs a command to its end, and checks that it has synced the given paths.
func wantSynced(t *testing.T, paths []string, args ...string) {
	t.Helper()
	trace := filepath.Join(harness.TempDir(t), "trace")
	cmd := exec.CommandContext(t.Context(), "strace", append([]string{"-f", "-y", "--seccomp-bpf", "-o", trace, "-e", "trace=fsync", harness.Fairlead}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	for _, path := range paths {
		if !strings.Contains(harness.ReadText(t, trace), "<"+path+">") {
			t.Errorf("%s %s has not synced %s", args[0], args[1], path)
		}
	}
}

func TestTheFoldersOfAStoreABackupAndARepairAreSynced(t *testing.T) {
	harness.Parallel(t)
	harness.NeedStrace(t)
	top, backups := harness.TempDir(t), harness.TempDir(t)
	store := filepath.Join(top, "new", "store")
	i := harness.NewIdentity(t, "embedded: {store_dir: "+store+"}", oneQueue)
	wantSynced(t, []string{top, top + "/new", store}, "run", "--config", i.File, "--", harness.Fairlead, "publish", "q", "x")
	wantSynced(t, []string{backups, backups + "/new", backups + "/new/first"}, "backup", "create", backups+"/new/first", "--config", i.File)

	stream := filepath.Join(store, "jetstream/$G/streams/FL_Q_q")
	blocks, _ := filepath.Glob(stream + "/msgs/*.blk")
	harness.Equal(t, "the error of the damage", os.WriteFile(blocks[0], []byte(harness.ReadText(t, blocks[0])+strings.Repeat("\x00", 99)+"x"), 0o600), nil)
	wantSynced(t, []string{stream, stream + "/msgs"}, "store", "repair", store, "FL_Q_q", "--server-stopped")
}

func TestAPipeBesideTheSocketDoesNotHangTheStart(t *testing.T) {
	harness.Parallel(t)
	s := harness.Settings{NATS: harness.StartNATS(t).URL, Dir: harness.TempDir(t), YAML: oneQueue}
	for _, name := range []string{"agent.sock.store", "agent.sock.handover"} {
		harness.Equal(t, "the error of a pipe", syscall.Mkfifo(filepath.Join(s.Dir, name), 0o600), nil)
	}
	harness.StartAgent(t, s).Publish("q", "x")
}
