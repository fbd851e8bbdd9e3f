package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// Main sets these paths before any test runs.
var (
	Fairlead   string // Fairlead is the binary under test: FAIRLEAD_BINARY, or else a build of the source.
	NATSBinary string // NATSBinary is NATS_SERVER_BINARY, or else the nats-server of go.mod.
)

// stockServer returns the nats-server of go.mod. If NATSBinary is another one, the first call builds it.
var stockServer = sync.OnceValues(func() (string, error) {
	if os.Getenv("NATS_SERVER_BINARY") == "" {
		return NATSBinary, nil
	}
	file := NATSBinary + "-stock"
	return file, testbinary.Build(testbinary.NATSServer, file)
})

// Main builds the agent and the NATS server, runs the tests of a suite, and returns the exit code. Each suite's TestMain calls it.
func Main(m *testing.M) int {
	if err := longtest.CheckTag(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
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
	return errors.Join(provide(Fairlead, "FAIRLEAD_BINARY", testbinary.Fairlead), provide(NATSBinary, "NATS_SERVER_BINARY", testbinary.NATSServer))
}

// provide makes file a copy of the program that the environment variable names, such as a released binary. Without the
// variable, it builds the package pkg.
func provide(file, variable, pkg string) error {
	named := os.Getenv(variable)
	if named == "" {
		return testbinary.Build(pkg, file)
	}
	program, err := os.ReadFile(named)
	if err != nil {
		return fmt.Errorf("%s must be the absolute path of a program: %w", variable, err)
	}
	return os.WriteFile(file, program, 0o755)
}
