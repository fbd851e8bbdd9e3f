package testbinary

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

// The import paths of the programs that many tests need.
const (
	Fairlead   = "github.com/fairlead/fairlead/cmd/agent"
	NATSServer = "github.com/nats-io/nats-server/v2"
)

// Build compiles the main package pkg, and writes the executable to file. The working directory must be in a module
// that has the package.
func Build(pkg, file string) error {
	// Unlike go build, go run caches the linked executable. The -exec command copies the executable instead of running
	// it.
	cmd := exec.Command("go", "run", "-exec", `sh -c 'cp "$0" "$1"'`, pkg, file)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("testbinary: build %s: %w\n%s", pkg, err, out)
	}
	return nil
}

// Agent builds the fairlead binary into an otherwise empty temporary folder, and returns its path. The folder is
// removed when the test ends.
func Agent(t testing.TB) string {
	t.Helper()
	if err := DependOnModule(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "fairlead")
	if err := Build(Fairlead, file); err != nil {
		t.Fatal(err)
	}
	return file
}
