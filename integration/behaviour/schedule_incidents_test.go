//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestRunningAScheduleMovesNoTick(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		a := fleet[1]
		first := *a.SetSchedule("a&b", "sync", "crm", api.HeaderCron, "* * * * *", api.HeaderKind, "import", api.HeaderDedup, "unfinished").NextAt
		for _, at := range fleet {
			time.Sleep(time.Millisecond)
			published := harness.AdminQueueCall[api.Published](at, http.StatusCreated, "POST", "/schedules/sync/run?key=a%26b", "")
			d := a.App("main").Hold(1)[0]
			harness.Equal(t, "the job", fmt.Sprintf("%d %s %s %s", d.Seq, d.Key, d.Kind, d.Payload()), fmt.Sprint(published.Seq, " a&b import crm"))
			harness.Equal(t, "the age of its id", d.EnqueuedAt.Sub(harness.TickTime(t, "sync", d)), 0)
			a.SettleOne(d, api.Settlement{Result: api.Ack})
		}
		if s := a.ShowSchedule("a&b", "sync"); s.LastAt != nil || !s.NextAt.Equal(first) {
			t.Errorf("the schedule has moved: %+v", s)
		}
		time.Sleep(time.Until(first)) // a run at the time of a tick must not take that tick's id
		harness.AdminQueueCall[api.Published](a, http.StatusCreated, "POST", "/schedules/sync/run?key=a%26b", "")
		a.MustRun("schedules", "run", "jobs", "yearly", "--key", "acme")
		time.Sleep(time.Second)
		jobs := a.TakeTicks()
		harness.Equal(t, "the jobs of both schedules", fmt.Sprint(len(jobs["sync"]), len(jobs["yearly"])), "2 1")
		refused := harness.AdminQueueCall[api.ErrorBody](a, http.StatusNotFound, "POST", "/schedules/sync/run", "")
		harness.Equal(t, "a run without the tenant", refused.Error.Code, api.CodeUnknownSchedule)
	})
}

func TestEveryAgentNamesTheJobThatSkipsATick(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server, probes := harness.StartNATS(t), fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
		a := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: server.URL, YAML: harness.ScheduledQueue, Probes: probes})
		a.Queue("jobs")
		other := harness.StartAgent(t, harness.Settings{ID: "other", NATS: server.URL, YAML: harness.ScheduledQueue})
		first := *a.SetSchedule("acme", "sync", "", api.HeaderEvery, "2s", api.HeaderDedup, "unfinished").NextAt
		running := a.App("main").Hold(1)[0]
		time.Sleep(time.Until(first.Add(5 * time.Second)))
		want := fmt.Sprintf("skipped %s, because job %s had not ended", first.Add(4*time.Second).Format(time.RFC3339), running.ID)
		for _, at := range []*harness.Agent{a, other} {
			if list := at.MustRun("schedules", "list", "jobs"); !strings.Contains(list, want) {
				t.Errorf("the list lacks %q:\n%s", want, list)
			}
		}
		a.SettleOne(running, api.Settlement{Result: api.Ack})
		time.Sleep(2 * time.Second)
		harness.Equal(t, "the job in the way after a publish", other.ShowSchedule("acme", "sync").BlockedBy, "")
		retimed := a.SetSchedule("acme", "sync", "", api.HeaderCron, "@daily", api.HeaderDedup, "unfinished")
		harness.Equal(t, "the job in the way after a change of times", retimed.BlockedBy, "")
		a.AwaitMetrics(probes, harness.Metrics{
			"fairlead_schedule_ticks_total{queue=jobs,result=published}": 2,
			"fairlead_schedule_ticks_total{queue=jobs,result=skipped}":   2,
			"fairlead_schedule_ticks_total{queue=jobs,result=failed}":    0,
		})
	})
}

func TestTheTickOfATenantAtItsShareWaitsAlone(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		probes := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: starterQueue(t), Probes: probes})
		q := &sharedQueue{T: t, agents: []*harness.Agent{a}}
		accepted := q.offer(60, publishPath)
		for _, key := range []string{"busy", "quiet"} {
			a.MustRun("schedules", "set", "q", "sync", "--key", key, "--cron", "* * * * *")
		}
		tick := time.Now().Truncate(time.Minute).Add(time.Minute)
		time.Sleep(time.Until(tick.Add(10 * time.Second)))
		if s, err := a.AdminClient().FindSchedule(t.Context(), "q", "sync", "busy"); err != nil || s.LastAt != nil || !strings.Contains(s.LastError, "share") {
			t.Fatalf("the busy tenant's schedule: %+v, %v", s, err)
		}
		metrics, _ := a.Scrape(probes)
		harness.Equal(t, "failed attempts in ten seconds", metrics["fairlead_schedule_ticks_total{queue=q,result=failed}"], 5)
		delays := map[string]time.Duration{}
		q.work(func(_ *harness.Agent, d api.Delivery) api.Settlement {
			if d.ID != "" && harness.TickTime(t, "sync", d).Equal(tick) {
				delays[d.Key] = d.EnqueuedAt.Sub(tick)
			}
			return api.Settlement{Result: api.Ack}
		}, ran("busy", accepted+1))
		// The backoff doubles from half a second, so the first retry after ten seconds is at 15.5.
		harness.Equal(t, "the delays of the tick", fmt.Sprint(delays), "map[busy:15.5s quiet:0s]")
	})
}
