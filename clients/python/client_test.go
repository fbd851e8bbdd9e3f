// Package python has the tests of the Python client run with those of Go.
package python

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/longtest"
	"github.com/fairlead/fairlead/internal/testbinary"
)

// longFiles lists the tests that the quick run omits, because they start many processes and wait for time limits.
var longFiles = []string{"tests/test_stuck.py"}

func TestPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	// unittest has no time limit of its own. With -v, the end of the output names the test that hangs.
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Size(5*time.Minute, 15*time.Minute))
	defer cancel()
	cmd := testbinary.Adopt(exec.CommandContext(ctx, "python3", "-X", "dev", "-m", "unittest", "-v"))
	cmd.WaitDelay = time.Minute // A descendant may keep the pipe open.
	for _, file := range longtest.Files(t, "tests/test*.py", longFiles...) {
		cmd.Args = append(cmd.Args, strings.TrimSuffix(filepath.Base(file), ".py"))
	}
	cmd.Env = append(os.Environ(), "PYTHONPATH=.:tests", "PYTHONDONTWRITEBYTECODE=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
