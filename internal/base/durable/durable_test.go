package durable

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var operations = map[string]struct {
	run  func() error
	want string // the calls, with the last names of their paths
}{
	"create":  {func() error { return Create("file", []byte("x"), 0o600) }, "fsync file, fsync top"},
	"replace": {func() error { return Replace("file", []byte("x"), 0o600) }, "fsync .draft, rename file, fsync top"},
	"folders": {func() error { return MkdirAll("a/b/c", 0o700) }, "fsync b, fsync a, fsync top"},
}

func TestAFileIsSyncedBeforeItsFolder(t *testing.T) {
	if name := os.Getenv("DURABLE_OPERATION"); name != "" {
		check(t, operations[name].run())
		return
	}
	if _, err := exec.LookPath("strace"); err != nil && os.Getenv("CI") == "" {
		t.Skip("strace is not installed")
	}
	self, err := os.Executable()
	check(t, err)
	call := regexp.MustCompile(`(?m)(fsync|rename)\w*\(.*[/"](\.?[a-z]+)[-A-Z0-9]*[>"]`)
	for name, operation := range operations {
		top, trace := filepath.Join(t.TempDir(), "top"), filepath.Join(t.TempDir(), "trace")
		check(t, os.Mkdir(top, 0o700))
		cmd := exec.Command("strace", "-f", "-y", "-o", trace, "-e", "trace=/^(fsync|rename)", self, "-test.run=^"+t.Name()+"$")
		cmd.Dir, cmd.Env = top, append(os.Environ(), "DURABLE_OPERATION="+name)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		text, err := os.ReadFile(trace)
		check(t, err)
		var calls []string
		for _, m := range call.FindAllStringSubmatch(string(text), -1) {
			calls = append(calls, m[1]+" "+m[2])
		}
		if got := strings.Join(calls, ", "); got != operation.want {
			t.Errorf("%s: the calls are %q, want %q", name, got, operation.want)
		}
	}
}

func TestNothingGoesThroughALinkOrAPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	check(t, errors.Join(os.WriteFile("target", []byte("kept"), 0o600), os.Symlink("target", "link"), syscall.Mkfifo("pipe", 0o600)))
	for _, path := range []string{"link", "pipe"} {
		if err := Create(path, []byte("new"), 0o600); !errors.Is(err, fs.ErrExist) {
			t.Errorf("creating %s: %v", path, err)
		}
		if _, _, err := Open(path); err == nil {
			t.Errorf("%s is opened", path)
		}
		check(t, Replace(path, []byte("new"), 0o600))
	}
	for path, want := range map[string]string{"target": "kept", "link": "new", "pipe": "new"} {
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q, %v; want %q", path, got, err, want)
		}
	}
}

func TestAFailedReplacementLeavesNoDraft(t *testing.T) {
	t.Chdir(t.TempDir())
	check(t, os.Mkdir("folder", 0o700))
	err := Replace("folder", nil, 0o600)
	if entries, _ := os.ReadDir("."); err == nil || len(entries) != 1 {
		t.Errorf("the error is %v, and the folder has %v", err, entries)
	}
}
