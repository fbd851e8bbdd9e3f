package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/deploy/check/internal/testport"
)

const (
	root     = "../../.."
	chart    = root + "/deploy/chart"
	released = "157bbb66"
	patience = 4 * time.Minute
	logTail  = 2000 // bytes
)

// A sandbox runs programs with a home folder of their own and none of the user's settings,
// so that helm and kubectl cannot reach the user's cluster.
type sandbox struct {
	*testing.T
	dir string
}

func newSandbox(t *testing.T) sandbox {
	t.Helper()
	if os.Getenv("FAIRLEAD_CLUSTER") == "" {
		t.Skip("needs Kubernetes and Prometheus: run make cluster")
	}
	t.Parallel()
	s := sandbox{T: t}
	var err error
	s.dir, err = os.MkdirTemp("", "fl") // short enough for sockets
	s.check(err)
	t.Cleanup(func() { _ = os.RemoveAll(s.dir) })
	return s
}

func (s sandbox) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s sandbox) path(name string) string { return filepath.Join(s.dir, name) }

func (s sandbox) write(name, text string) string {
	s.check(os.WriteFile(s.path(name), []byte(text), 0o600))
	return s.path(name)
}

func (s sandbox) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), name, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "KUBECONFIG=" + s.path("kubeconfig")}
	return cmd
}

// output runs a command that must succeed, and returns its standard output.
func (s sandbox) output(cmd *exec.Cmd) string {
	s.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%v: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (s sandbox) run(name string, args ...string) string {
	s.Helper()
	return s.output(s.command(name, args...))
}

// start runs a server until the test ends.
func (s sandbox) start(name string, args ...string) {
	log, err := os.CreateTemp(s.dir, "log")
	s.check(err)
	cmd := s.command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	s.check(cmd.Start())
	s.Cleanup(func() {
		_ = cmd.Wait() // the test's context has killed it
		_ = log.Close()
		if text, err := os.ReadFile(log.Name()); err == nil && s.Failed() {
			s.Logf("%s:\n%s", name, text[max(0, len(text)-logTail):])
		}
	})
}

// await polls until get returns want.
func (s sandbox) await(what, want string, get func() string) {
	s.Helper()
	deadline := time.Now().Add(patience)
	for got := get(); got != want; got = get() {
		if time.Now().After(deadline) {
			s.Fatalf("%s: got %q, want %q", what, got, want)
		}
		time.Sleep(time.Second)
	}
	s.Logf("%s: %q", what, want)
}

func (s sandbox) freePort() string {
	return fmt.Sprint(testport.Reserve(s))
}

// releasedSource unpacks the last release, and returns its folder.
func (s sandbox) releasedSource() string {
	s.output(exec.Command("git", "-C", root, "archive", "--prefix=released/", "-o", s.path("released.tar"), released))
	s.run("tar", "-C", s.dir, "-xf", s.path("released.tar"))
	return s.path("released")
}

// binary returns the program that a variable names, or else builds it.
func (s sandbox) binary(variable, source, pkg string) string {
	if path := os.Getenv(variable); path != "" {
		return path
	}
	s.output(exec.Command("go", "-C", source, "build", "-buildvcs=false", "-o", s.path(variable), pkg))
	return s.path(variable)
}
