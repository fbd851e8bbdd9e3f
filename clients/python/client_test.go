//go:build long

// Package python has the tests of the Python client run with those of Go.
package python

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// longFiles lists the tests that the quick run omits, because they start many processes and wait for time limits.
var longFiles = []string{"tests/test_stuck.py"}

func TestPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	// The tests wait half of the time, so several processes share the files. One for each would spend its time on imports.
	var shards [3][]string
	for i, file := range longtest.Files(t, "tests/test*.py", longFiles...) {
		shards[i%len(shards)] = append(shards[i%len(shards)], strings.TrimSuffix(filepath.Base(file), ".py"))
	}
	var running sync.WaitGroup
	for _, modules := range shards {
		running.Go(func() { runModules(t, modules) })
	}
	running.Wait()
}

// runModules runs the tests of these Python modules in one process.
func runModules(t *testing.T, modules []string) {
	t.Helper()
	// unittest has no time limit of its own. With -v, the end of the output names the test that hangs.
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Size(5*time.Minute, 15*time.Minute))
	defer cancel()
	cmd := testbinary.Adopt(exec.CommandContext(ctx, "python3", "-X", "dev", "-m", "unittest", "-v"))
	cmd.WaitDelay = time.Minute // A descendant may keep the pipe open.
	cmd.Args = append(cmd.Args, modules...)
	cmd.Env = append(os.Environ(), "PYTHONPATH=.:tests", "PYTHONDONTWRITEBYTECODE=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
