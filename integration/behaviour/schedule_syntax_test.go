//go:build long

package behaviour

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestTheAPITakesExtendedCronExpressionsAndWarnsOfFixedZones(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		a := fleet[0]
		last := a.SetSchedule("acme", "last", "", api.HeaderCron, "*/60 9 L * *")
		harness.Equal(t, "the day after the tick", last.NextAt.AddDate(0, 0, 1).Day(), 1)
		harness.Equal(t, "a warning without a cause", strings.Contains(a.Stderr.String(), "probably not what was meant"), false)

		first := a.SetSchedule("acme", "first", "", api.HeaderCron, "0 8 * * mon#1", api.HeaderTimezone, "EST")
		harness.Equal(t, "the tick is on a first Monday", first.NextAt.Weekday() == time.Monday && first.NextAt.Day() <= 7, true)
		harness.Equal(t, "the log suggests a zone", strings.Contains(a.Stderr.String(), "America/New_York"), true)
	})
}
