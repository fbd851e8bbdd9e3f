//go:build long

package behaviour

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAQueueSaysWhatItsNextLeaderNeeds(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]\n"})
		harness.Equal(t, "the required features", strings.Join(a.Queue("q").JournalRequires, " "), "isolation paused_schedules")
	})
}
