//go:build long

package recovery

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// runToEnd runs cmd to its end, and returns all that it has printed.
func runToEnd(t *testing.T, cmd *exec.Cmd, env ...string) (output string, code int) {
	t.Helper()
	p := harness.Start(t, filepath.Base(cmd.Path), cmd, env...)
	code = p.Wait(harness.Timeout)
	return p.Stdout.String() + p.Stderr.String(), code
}

// fairleadIn runs a command of fairlead with dir as its working folder.
func fairleadIn(t *testing.T, dir string, args ...string) (output string, code int) {
	t.Helper()
	cmd := exec.Command(harness.Fairlead, args...)
	cmd.Dir = dir
	return runToEnd(t, cmd)
}

// realTempDir returns a new folder whose path has no symbolic link.
func realTempDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(harness.TempDir(t))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// fileIn writes a configuration with a relative store into dir, and returns its path.
func fileIn(t *testing.T, dir string) string {
	t.Helper()
	harness.Identity{Dir: dir}.Write(t, "fairlead.yaml", harness.ReadText(t, embeddedFile(t, "store_dir: data")))
	return filepath.Join(dir, "fairlead.yaml")
}

func TestARelativeStoreIsNamedByItsAbsolutePath(t *testing.T) {
	harness.Parallel(t)
	home, elsewhere, backup := realTempDir(t), realTempDir(t), harness.TempDir(t)
	file := fileIn(t, home)
	output, _ := fairleadIn(t, home, "run", "--config", file, "--", "true")
	harness.WantText(t, output, "creating a new, empty store", home+"/data")
	output, code := fairleadIn(t, elsewhere, "run", "--config", file, "--", harness.Fairlead, "backup", "create", backup, "--config", file)
	harness.Equal(t, "the exit code of a backup from another folder", code, 0)
	harness.WantText(t, output, "opening the store", home+"/data")
	harness.Equal(t, "the second start reports a new store", strings.Contains(output, "empty store"), false)

	other := fileIn(t, elsewhere)
	output, code = fairleadIn(t, home, "run", "--config", other, "--", "true")
	harness.Equal(t, "the exit code of a start that would leave a store behind", code, 78)
	harness.WantText(t, output, home+"/data", elsewhere+"/data")
	output, code = fairleadIn(t, elsewhere, "backup", "create", harness.TempDir(t), "--config", other)
	harness.Equal(t, "the exit code of a backup without a store", code, 1)
	harness.WantText(t, output, "there is no store in "+elsewhere+"/data")
	_, err := os.Stat(elsewhere + "/data")
	harness.Equal(t, "the backup has created nothing", errors.Is(err, fs.ErrNotExist), true)

	output, _ = fairleadIn(t, elsewhere, "backup", "restore", backup, "--replace", "--config", other)
	harness.WantText(t, output, "creating a new, empty store in "+elsewhere+"/data", "restored 5 streams")
	output, _ = fairleadIn(t, home, "backup", "restore", backup, "--replace", "--config", file)
	harness.WantText(t, output, "restoring into the store "+home+"/data", "restored 5 streams")
}

// The absolute path is too long for the store's socket, but the configured one is not.
func TestARelativeStoreInADeepFolderIsBackedUp(t *testing.T) {
	harness.Parallel(t)
	deep := filepath.Join(harness.TempDir(t), strings.Repeat("x", 100))
	if err := os.Mkdir(deep, 0o700); err != nil {
		t.Fatal(err)
	}
	file := fileIn(t, deep)
	output, _ := fairleadIn(t, deep, "run", "--config", file, "--", harness.Fairlead, "backup", "create", "backup", "--config", file)
	harness.WantText(t, output, "saved 5 streams")
}

func TestASecondProcessIsSentToTheAgentOfItsStore(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]"})
	withPrivateSocket := embeddedFile(t, "store_dir: "+filepath.Join(a.Dir, "jetstream"))
	for _, args := range [][]string{
		{"run", "--config", withPrivateSocket, "--", "true"},
		{"run", "--config", configPath(a), "--", "true"},
		{"setup", "--recreate", "q", "--config", configPath(a)},
	} {
		output, code := fairleadIn(t, a.Dir, args...)
		harness.WantText(t, output, "FAIRLEAD_SOCKET=unix://"+a.Socket)
		if code == 0 || strings.Contains(output, "own store_dir") {
			t.Errorf("fairlead %q: exit code %d: %s", args, code, output)
		}
	}
	a.Publish("q", "the first agent still serves")
}

// A service is an installation whose agent runs as a user other than root.
type service struct {
	t                   *testing.T
	binary, file, store string
}

const serviceUID = 54321

func newService(t *testing.T) *service {
	t.Helper()
	if os.Geteuid() != 0 {
		harness.SkipUnlessCI(t, "only root can run an agent as another user")
	}
	dir := harness.TempDir(t)
	s := &service{t: t, binary: dir + "/fairlead", file: dir + "/fairlead.yaml", store: dir + "/store"}
	// Another process writes the copy, because a child of this one could inherit the open file, and keep it from running.
	if output, code := runToEnd(t, exec.Command("cp", harness.Fairlead, s.binary)); code != 0 {
		t.Fatal(output)
	}
	text := "nats: {embedded: {store_dir: " + s.store + "}}\nqueues: [{name: q}]\n"
	if err := errors.Join(os.WriteFile(s.file, []byte(text), 0o644), os.Chown(dir, serviceUID, serviceUID)); err != nil {
		t.Fatal(err)
	}
	if output, code := s.run(serviceUID, "publish", "q", "kept"); code != 0 {
		t.Fatal(output)
	}
	return s
}

// run runs a command of fairlead beside an agent, as the given user.
func (s *service) run(uid uint32, args ...string) (output string, code int) {
	s.t.Helper()
	cmd := exec.Command(s.binary, append([]string{"run", "--config", s.file, "--ready-timeout", "20s", "--", s.binary}, args...)...)
	cmd.Dir, cmd.SysProcAttr = filepath.Dir(s.file), &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	var printed bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = harness.Environment("TMPDIR="+cmd.Dir), &printed, &printed
	if err := cmd.Run(); cmd.ProcessState == nil {
		s.t.Fatal(err)
	}
	return printed.String(), cmd.ProcessState.ExitCode()
}

func (s *service) wantJob(uid uint32) {
	s.t.Helper()
	output, _ := s.run(uid, "peek", "q")
	harness.WantText(s.t, output, "kept")
}

func (s *service) chown(args ...string) {
	s.t.Helper()
	if output, code := runToEnd(s.t, exec.Command("chown", args...)); code != 0 {
		s.t.Fatal(output)
	}
}

func TestRootDoesNotRunAnAgentOnTheServicesStore(t *testing.T) {
	harness.Parallel(t)
	s := newService(t)
	output, code := s.run(0, "publish", "q", "by root")
	harness.Equal(t, "root's exit code", code, 1)
	harness.WantText(t, output, "belongs to the user 54321", "chown -R root "+s.store)
	s.wantJob(serviceUID)
	s.chown("-R", "root", s.store)
	s.wantJob(0)
}

func TestForeignFilesInAStoreAreNamedWithTheCure(t *testing.T) {
	harness.Parallel(t)
	s := newService(t)
	stream := s.store + "/jetstream/$G/streams/FL_Q_q"
	blocks, _ := filepath.Glob(stream + "/msgs/*.blk")
	if len(blocks) == 0 {
		t.Fatal("the queue's stream has no block")
	}
	for _, path := range []string{blocks[0], stream, s.store + "/fairlead.lock"} {
		s.chown("root:root", path)
		output, code := s.run(serviceUID, "peek", "q")
		harness.Equal(t, "the exit code", code, 1)
		harness.WantText(t, output, strings.TrimPrefix(path, s.store+"/")+" (owner root)", "chown -R 54321 "+s.store)
		s.chown("-R", "54321", s.store)
	}

	// The server does not use these two, and can use the block through its group.
	s.chown("root:54321", blocks[0])
	err := errors.Join(os.Chmod(blocks[0], 0o660), os.Mkdir(s.store+"/jetstream/lost+found", 0o700), os.WriteFile(stream+"/notes.txt", nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	s.wantJob(serviceUID)
}
