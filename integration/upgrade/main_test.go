//go:build long

// Package upgrade tests the current code together with earlier releases.
// Package integration is the guide to all suites.
package upgrade

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(m))
}
