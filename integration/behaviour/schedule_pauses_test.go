//go:build long

package behaviour

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const pausableSchedules = `
queues:
  - name: jobs
    fair_share: true
    limits: {max_schedules_per_key: 5}
    schedules: [{name: file, every: 10s, key: acme}]
capsules: [{name: main, queues: [jobs], concurrency: 10000}]
`

func pauseSchedule(t *testing.T, a *harness.Agent, name string) {
	t.Helper()
	admin := a.AdminClient()
	admin.SetUser("olga")
	if _, err := admin.PauseSchedule(t.Context(), "jobs", name, "acme", "wrong totals"); err != nil {
		t.Fatal(err)
	}
}

func resumeSchedule(t *testing.T, a *harness.Agent, name, key string) {
	t.Helper()
	if _, err := a.AdminClient().ResumeSchedule(t.Context(), "jobs", name, key); err != nil {
		t.Fatal(err)
	}
}

// pausedSchedules names the paused schedules in the list, and marks those that no longer exist.
func pausedSchedules(a *harness.Agent) string {
	var list api.ScheduleList
	a.Get("/v1/queues/jobs/schedules", &list)
	var names []string
	for _, s := range list.Schedules {
		if s.Missing {
			s.Name += "(missing)"
		}
		if s.Paused != nil {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, " ")
}

func TestAPausedSchedulePublishesNothingAndCatchesNothingUp(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, pausableSchedules)
		leader := p.Leader()
		a := p.At(1 - leader)
		a.SetSchedule("acme", "code", "1", api.HeaderEvery, "10s", api.HeaderDedup, "unfinished")
		a.SetSchedule("acme", "neighbour", "", api.HeaderEvery, "10s")
		pauseSchedule(t, a, "code")
		pauseSchedule(t, a, "file")
		time.Sleep(time.Second)
		a.TakeTicks()

		a.SetSchedule("acme", "code", "2", api.HeaderEvery, "7s", api.HeaderDedup, "unfinished")
		time.Sleep(30 * time.Second)
		p.Kill(leader)
		time.Sleep(30 * time.Second)
		ticks := a.TakeTicks()
		harness.Equal(t, "ticks of the paused schedules", len(ticks["code"])+len(ticks["file"]), 0)
		harness.Equal(t, "ticks of the neighbour", len(ticks["neighbour"]), 6)
		shown := a.ShowSchedule("acme", "code")
		harness.Equal(t, "the pause", shown.Paused.By+": "+shown.Paused.Reason, "olga: wrong totals")
		if _, err := a.AdminClient().RunSchedule(t.Context(), "jobs", "code", "acme"); err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "jobs of a run", len(a.TakeTicks()["code"]), 1)

		// No leader passes over the ticks of an outage before the resume arrives.
		a.Stop()
		time.Sleep(time.Minute)
		p.Restart(1 - leader)
		a = p.At(1 - leader)
		resumed := time.Now()
		resumeSchedule(t, a, "file", "acme")
		resumeSchedule(t, a, "code", "acme")
		harness.Equal(t, "a skip is shown", a.ShowSchedule("acme", "code").SkippedAt != nil, false)
		time.Sleep(11 * time.Second)
		ticks = a.TakeTicks()
		for _, name := range []string{"code", "file"} {
			if len(ticks[name]) == 0 || harness.TickTime(t, name, ticks[name][0]).Before(resumed) {
				t.Errorf("after the resume at %v, %s has published %v", resumed, name, ticks[name])
			}
		}
	})
}

func TestAPauseEndsWithItsScheduleButOutlastsTheFile(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, pausableSchedules)
		a := p.At(p.Leader())
		for _, name := range []string{"deleted", "erased"} {
			a.SetSchedule("acme", name, "", api.HeaderEvery, "1h")
			pauseSchedule(t, a, name)
		}
		pauseSchedule(t, a, "file")
		for _, action := range []string{"pause", "resume"} {
			refusal := a.AdminCall(http.MethodPost, "/v1/queues/jobs/schedules/typo/"+action+"?key=acme", "", new(api.Paused))
			harness.Equal(t, action+" of an unknown schedule", refusal.Code, api.CodeUnknownSchedule)
		}
		a.DeleteSchedule("acme", "deleted")
		harness.Equal(t, "after a deletion", pausedSchedules(a), "erased file")
		harness.AdminQueueCall[api.Erased](a, http.StatusOK, http.MethodPost, "/keys/acme/erase", "")
		harness.Equal(t, "after an erasure", pausedSchedules(a), "file")

		awaitList := func(all, paused string) {
			harness.Eventually(t, "the list is "+all, harness.Timeout, func() bool { return a.ListSchedules("max=1") == all })
			harness.Equal(t, "the pauses in "+all, pausedSchedules(a), paused)
		}
		a.Reload("every: 10s, key: acme", "every: 5s, key: globex", "reloaded")
		awaitList("globex/file", "file")
		a.Reload("name: file", "name: other", "reloaded")
		awaitList("acme/file globex/other", "file(missing)")
		resumeSchedule(t, a, "file", "acme")
		awaitList("globex/other", "")
	})
}

func TestAPausedScheduleIsNotFailing(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, strings.Replace(pausableSchedules, "limits: {", "limits: {max_messages: 1, ", 1))
		a := p.At(p.Leader())
		a.Publish("jobs", "fills the queue")
		a.SetSchedule("acme", "code", "", api.HeaderEvery, "3m")
		time.Sleep(5 * time.Minute)
		harness.Equal(t, "failing schedules", a.Queue("jobs").FailingSchedules, 2)
		pauseSchedule(t, a, "code")
		pauseSchedule(t, a, "file")
		time.Sleep(4 * time.Second)
		status := a.Queue("jobs")
		harness.Equal(t, "failing schedules after the pause", status.FailingSchedules, 0)
		harness.Equal(t, "overdue", status.SchedulesDue, false)
		harness.Equal(t, "the error", a.ShowSchedule("acme", "code").LastError, "")
	})
}
