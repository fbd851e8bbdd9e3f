//go:build long

package upgrade

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAnOlderAgentCannotIgnoreAPausedSchedule(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	start := func(id, binary string) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, Binary: binary, YAML: harness.ScheduledQueue})
	}
	released := harness.ReleasedAgent(t, harness.WithOutbox)
	old, current := start("old", released), start("new", harness.Fairlead)
	pause := func() *api.Error {
		return current.AdminCall("POST", "/v1/queues/jobs/schedules/code/pause?key=acme", "", new(api.Paused))
	}
	old.SetSchedule("acme", "code", "1", api.HeaderEvery, "1h")
	old.Queue("jobs")
	harness.WantText(t, pause().Message, "older than 1.3.0")
	old.Stop()
	harness.Eventually(t, "the schedule is paused", harness.Timeout, func() bool { return pause() == nil })

	old = start("old", released)
	old.SetSchedule("acme", "code", "2", api.HeaderEvery, "1s")
	harness.Equal(t, "paused after an older agent has set it", current.ShowSchedule("acme", "code").Paused != nil, true)
	current.Stop()
	harness.Eventually(t, "the older agent refuses to lead", harness.Timeout, func() bool { return old.HasWarning("paused_schedules") })
	harness.Equal(t, "a tick was published", old.ShowSchedule("acme", "code").LastAt != nil, false)

	current = start("new", harness.Fairlead)
	current.MustRun("schedules", "resume", "jobs", "code", "--key", "acme")
	harness.Eventually(t, "the journal no longer requires the feature", harness.Timeout, func() bool {
		return !slices.Contains(current.Queue("jobs").JournalRequires, "paused_schedules")
	})
	current.Stop()
	old.AwaitTick("acme", "code", time.Now())
}
