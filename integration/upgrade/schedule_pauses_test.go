//go:build long

package upgrade

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

var pausedSchedule = storeCase{
	name: "paused-schedule", writers: releasesSince(harness.WithReruns, harness.WithPausedSchedules),
	leave: func(s *stage) {
		a := s.start(harness.ScheduledQueue)
		a.SetSchedule("acme", "paused", "1", api.HeaderEvery, "1h")
		harness.Eventually(s.t, "the schedule is paused", harness.Timeout, func() bool {
			return a.AdminCall("POST", "/v1/queues/jobs/schedules/paused/pause?key=acme", "", new(api.Paused)) == nil
		})
		a.SetSchedule("acme", "paused", "2", api.HeaderEvery, "1s")
		a.SetSchedule("acme", "running", "3", api.HeaderEvery, "1s")
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(harness.ScheduledQueue)
		a.AwaitTick("acme", "running", time.Now().Add(time.Second))
		paused := a.ShowSchedule("acme", "paused")
		harness.Equal(s.t, "the schedule is paused", paused.Paused != nil, true)
		harness.Equal(s.t, "it has published a job", paused.LastAt != nil, false)
		s.operate(a, "schedules", "resume", "jobs", "paused", "--key", "acme")
		a.AwaitTick("acme", "paused", time.Time{})
	},
}

func TestAPausedScheduleSurvivesAChangeOfRelease(t *testing.T) { pausedSchedule.changeRelease(t) }
