//go:build long

// Package recovery tests that the guarantees hold through crashes, network faults, damaged stores and restores.
// Package integration is the guide to all suites.
package recovery

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(m))
}
