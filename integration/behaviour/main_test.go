// Package behaviour tests what each feature does for apps and operators.
// Package integration is the guide to all suites.
package behaviour

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(m))
}
