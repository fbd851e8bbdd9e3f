//go:build long

package scale

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

const manySchedules = `
queues: [{name: jobs, fair_share: true, limits: {max_schedules_per_key: 10}}]
capsules: [{name: main, queues: [jobs], concurrency: 10000}]
`

// setMany gives each of n tenants one schedule.
func setMany(a *harness.Agent, n int, cron string) {
	a.T.Helper()
	const callers = 16
	var calls errgroup.Group
	for first := range callers {
		client := a.Client()
		calls.Go(func() error {
			for i := first; i < n; i += callers {
				answer, text, err := a.Call(client, http.MethodPut, "/v1/queues/jobs/schedules/report", make([]byte, 256),
					api.HeaderKey, fmt.Sprint("customer-", i), api.HeaderCron, cron)
				if err != nil || answer.StatusCode != http.StatusOK {
					return fmt.Errorf("schedule %d: %s %w", i, text, err)
				}
			}
			return nil
		})
	}
	if err := calls.Wait(); err != nil {
		a.T.Fatal(err)
	}
}

func TestManySchedulesAreDueAtOnce(t *testing.T) {
	harness.BenchmarkOnly(t)
	monitor := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	server, n := harness.StartNATSWith(t, fmt.Sprintf("http: %q\n", monitor)), scaletest.Size(100_000)
	leader := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: manySchedules})
	harness.Eventually(t, "the first agent leads", harness.Timeout, func() bool { return leader.Queue("jobs").Leader == "first" })
	other := harness.StartAgent(t, harness.Settings{ID: "second", NATS: server.URL, YAML: manySchedules})
	idle := func() float64 {
		time.Sleep(5 * time.Second)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(10 * time.Second)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds()
	}
	setMany(leader, 1, "0 0 29 2 *")
	withOne, otherBefore, began := idle(), residentMiB(t, other), time.Now()
	setMany(leader, n, "0 0 29 2 *")
	setting := time.Since(began)
	withAll, holding, otherAfter := idle(), residentMiB(t, leader), residentMiB(t, other)

	due := time.Now().Add(setting + time.Minute).UTC().Truncate(time.Minute)
	setMany(leader, n, fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()))
	if time.Until(due) < 0 {
		t.Fatal("setting the schedules took longer the second time, and has missed their tick")
	}
	time.Sleep(time.Until(due))
	harness.Eventually(t, "a third is published", 10*harness.Timeout, func() bool { return server.StoredIn("FL_Q_jobs") > uint64(n/3) })
	first := harness.HighWaterMiB(leader)
	leader.Kill()
	harness.Eventually(t, "all are published", 10*harness.Timeout, func() bool { return server.StoredIn("FL_Q_jobs") >= uint64(n) })
	publishing := time.Since(due)
	time.Sleep(5 * time.Second)
	second, tenants := harness.HighWaterMiB(other), map[string]bool{}
	harness.Equal(t, "stored jobs", server.StoredIn("FL_Q_jobs"), uint64(n))
	for _, d := range other.App("main").Take(n, 1000) {
		tenants[d.Key] = true
	}
	scaletest.Report(t, "set in %.0f s; the leader holds them in %d MiB, and another agent has %d MiB, %d before; %.1f messages a second when idle, %.1f with one; "+
		"all published in %.0f s through a kill, with peaks of %d and %d MiB", setting.Seconds(), holding, otherAfter, otherBefore, withAll, withOne, publishing.Seconds(), first, second)
	harness.Equal(t, "tenants with a job", len(tenants), n)
	harness.Equal(t, "the leaders stay under 200 MiB", max(first, second) < 200, true)
	harness.Equal(t, "the other agent grew by at most 5 MiB", otherAfter <= otherBefore+5, true)
	harness.Equal(t, "idle traffic grew by at most 30%", withAll <= 1.3*withOne, true)
}

// NATS lists subjects only from the beginning, so a listing for each page would take quadratic time.
func TestPagingThroughSchedulesListsThemOnlyTwice(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: manySchedules})
		setMany(a, 200, "@yearly")
		var listings atomic.Int32
		if _, err := server.Connect().Subscribe("$JS.API.STREAM.INFO.FL_SCHEDULES_jobs", func(m *nats.Msg) {
			if strings.Contains(string(m.Data), "fl.schedule.jobs.") {
				listings.Add(1)
			}
		}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		listed := strings.Fields(a.ListSchedules("max=7"))
		time.Sleep(time.Second)
		harness.Equal(t, "listings", listings.Load(), 2)
		harness.Equal(t, "schedules in order", len(listed) == 200 && slices.IsSortedFunc(listed, func(a, b string) int {
			return strings.Compare(strings.TrimSuffix(a, "/report"), strings.TrimSuffix(b, "/report"))
		}), true)
		a.Get("/v1/queues/jobs/schedules?max=7&after="+firstCursor(a), new(api.ScheduleList)) // a walk that is abandoned
		a.SetSchedule("customer-999", "report", "", api.HeaderCron, "@yearly")
		a.DeleteSchedule("customer-99", "report")
		again := a.ListSchedules("max=7")
		harness.Equal(t, "the next walk sees changes", strings.Contains(again, "customer-999/") && !strings.Contains(again, "customer-99/"), true)
	})
}

func firstCursor(a *harness.Agent) string {
	var page api.ScheduleList
	a.Get("/v1/queues/jobs/schedules?max=7", &page)
	return page.Next
}
