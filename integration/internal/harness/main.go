package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/internal/testbinary"
)

// Main sets these paths before any test runs.
var (
	Fairlead   string // Fairlead is the binary under test.
	NATSBinary string // NATSBinary is the nats-server of go.mod.
)

// Main builds the agent and the NATS server, runs the tests of a suite, and returns the exit code. Each suite's TestMain calls it.
func Main(m *testing.M) int {
	dir, err := os.MkdirTemp("", "fl-bin")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	initLimits(dir)
	if err := buildBinaries(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// buildBinaries writes both programs into dir. The suites take turns, so the first one links the programs and the others copy them
// from Go's build cache.
func buildBinaries(dir string) error {
	release, err := buildSlot.acquire()
	if err != nil {
		return err
	}
	defer release()
	Fairlead, NATSBinary = filepath.Join(dir, "fairlead"), filepath.Join(dir, "nats-server")
	return errors.Join(testbinary.Build(testbinary.Fairlead, Fairlead), testbinary.Build(testbinary.NATSServer, NATSBinary))
}
