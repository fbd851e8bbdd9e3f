package peers

import (
	"os"
	"os/exec"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

func TestTheArithmeticAndTheTableOfRivals(t *testing.T) {
	runPythonTests(t, "rivals")
}

// runPythonTests runs the file test_figures.py of a folder.
func runPythonTests(t *testing.T, folder string) {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	// Listing the folder makes its files inputs of Go's test cache.
	if _, err := os.ReadDir(folder); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-m", "unittest", folder+".test_figures")
	if out, err := testbinary.Adopt(cmd).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
