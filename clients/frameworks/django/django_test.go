package django

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// unavailable skips a test that lacks a tool. CI must have everything, so there it fails.
func unavailable(t *testing.T, why string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// Each file of tests/ runs in a process of its own, beside the others.
func TestDjango(t *testing.T) {
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if python == "" {
		unavailable(t, "no Python with Django 6: export FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	bin := filepath.Dir(testbinary.Agent(t))
	client, err := filepath.Abs("../../python")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("tests/test_*.py")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files of tests: %v", len(files), err)
	}
	for _, file := range files {
		module := strings.TrimSuffix(filepath.Base(file), ".py")
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), python, "-m", "unittest", "-v", module)
			cmd.Dir, cmd.SysProcAttr = "tests", &syscall.SysProcAttr{Setpgid: true}
			cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "PYTHONPATH="+client, "PYTHONDONTWRITEBYTECODE=1")
			out, err := cmd.CombinedOutput()
			if cmd.Process != nil {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // whatever a crashed test has left
			}
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			t.Logf("%s", out)
		})
	}
}
