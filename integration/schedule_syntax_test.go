package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

func TestTheAPITakesExtendedCronExpressionsAndWarnsOfFixedZones(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 1)
		a := fleet[0]
		last := a.setSchedule("acme", "last", "", api.HeaderCron, "*/60 9 L * *")
		equal(t, "the day after the tick", last.NextAt.AddDate(0, 0, 1).Day(), 1)
		equal(t, "a warning without a cause", strings.Contains(a.errs.String(), "probably not what was meant"), false)

		first := a.setSchedule("acme", "first", "", api.HeaderCron, "0 8 * * mon#1", api.HeaderTimezone, "EST")
		equal(t, "the tick is on a first Monday", first.NextAt.Weekday() == time.Monday && first.NextAt.Day() <= 7, true)
		equal(t, "the log suggests a zone", strings.Contains(a.errs.String(), "America/New_York"), true)
	})
}
