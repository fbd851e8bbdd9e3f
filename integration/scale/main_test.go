//go:build long

// Package scale tests and measures costs under load.
// Package integration is the guide to all suites.
package scale

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(m))
}
