// Package manual tests that the documentation and the examples are true.
// Package integration is the guide to all suites.
package manual

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(m))
}
