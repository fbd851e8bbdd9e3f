//go:build long

package upgrade

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestEveryReleaseIsTested(t *testing.T) {
	text, err := os.ReadFile("../../.ci/releases")
	if err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "the releases", fmt.Sprint(strings.Fields(string(text))), fmt.Sprint(harness.JournalReleases))
}
