package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// repository is the root of the source tree.
const repository = "../../.."

// dist is the folder with the release. FAIRLEAD_DIST names one that is already built.
var dist string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if !mayMount() {
		fmt.Fprintln(os.Stderr, "these tests need Linux, and root's rights: they mount, and start programs as others")
		if os.Getenv("CI") == "true" {
			return 1
		}
		return 0
	}
	dir, err := os.MkdirTemp("", "fl-release")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil { // others start what is in it
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if dist = os.Getenv("FAIRLEAD_DIST"); dist == "" {
		dist = filepath.Join(dir, "dist")
		if err := buildRelease(repository, dist); err != nil {
			fmt.Fprintln(os.Stderr, "the release:", err)
			return 1
		}
	}
	return m.Run()
}

// buildRelease builds the commit that is checked out in source, for this machine, into the folder to.
func buildRelease(source, to string) error {
	build := exec.Command("go", "run", ".", "-o", to, "-only", "linux/"+runtime.GOARCH)
	build.Dir, build.Stdout, build.Stderr = filepath.Join(source, "deploy/release"), os.Stderr, os.Stderr
	return build.Run()
}

func mayMount() bool {
	return exec.Command("unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", "/mnt").Run() == nil
}

// built returns the one file in dist that a pattern fits.
func built(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dist, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s: %v, %v", pattern, found, err)
	}
	return found[0]
}

// script runs a script of testdata in namespaces of its own, and returns what it prints.
func script(t *testing.T, name string, args ...string) string {
	t.Helper()
	file, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	// The script's first process takes all others with it.
	args = append([]string{"--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child=KILL", "sh", "-eu", file}, args...)
	out, err := exec.CommandContext(t.Context(), "unshare", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}
