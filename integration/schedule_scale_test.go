package integration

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
	"github.com/fairlead/fairlead/internal/scaletest"
)

const manySchedules = `
queues: [{name: jobs, fair_share: true, limits: {max_schedules_per_key: 10}}]
capsules: [{name: main, queues: [jobs], concurrency: 10000}]
`

// setMany gives each of n tenants one schedule.
func (a *agent) setMany(n int, cron string) {
	a.t.Helper()
	const callers = 16
	var calls errgroup.Group
	for first := range callers {
		client := a.client()
		calls.Go(func() error {
			for i := first; i < n; i += callers {
				answer, text, err := a.call(client, http.MethodPut, "/v1/queues/jobs/schedules/report", make([]byte, 256),
					api.HeaderKey, fmt.Sprint("customer-", i), api.HeaderCron, cron)
				if err != nil || answer.StatusCode != http.StatusOK {
					return fmt.Errorf("schedule %d: %s %w", i, text, err)
				}
			}
			return nil
		})
	}
	if err := calls.Wait(); err != nil {
		a.t.Fatal(err)
	}
}

func TestManySchedulesAreDueAtOnce(t *testing.T) {
	benchmarkOnly(t)
	monitor := fmt.Sprint("127.0.0.1:", freePort(t))
	server, n := startNATSWith(t, fmt.Sprintf("http: %q\n", monitor)), scaletest.Size(100_000)
	leader := startAgent(t, settings{id: "first", nats: server.url, yaml: manySchedules})
	eventually(t, "the first agent leads", patience, func() bool { return leader.queue("jobs").Leader == "first" })
	other := startAgent(t, settings{id: "second", nats: server.url, yaml: manySchedules})
	idle := func() float64 {
		time.Sleep(5 * time.Second)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(10 * time.Second)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds()
	}
	leader.setMany(1, "0 0 29 2 *")
	withOne, otherBefore, began := idle(), residentMiB(t, other), time.Now()
	leader.setMany(n, "0 0 29 2 *")
	setting := time.Since(began)
	withAll, holding, otherAfter := idle(), residentMiB(t, leader), residentMiB(t, other)

	due := time.Now().Add(setting + time.Minute).UTC().Truncate(time.Minute)
	leader.setMany(n, fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()))
	if time.Until(due) < 0 {
		t.Fatal("setting the schedules took longer the second time, and has missed their tick")
	}
	time.Sleep(time.Until(due))
	eventually(t, "a third is published", 10*patience, func() bool { return server.storedIn("FL_Q_jobs") > uint64(n/3) })
	first := highWaterMiB(leader)
	leader.kill()
	eventually(t, "all are published", 10*patience, func() bool { return server.storedIn("FL_Q_jobs") >= uint64(n) })
	publishing := time.Since(due)
	time.Sleep(5 * time.Second)
	second, tenants := highWaterMiB(other), map[string]bool{}
	equal(t, "stored jobs", server.storedIn("FL_Q_jobs"), uint64(n))
	for _, d := range other.app("main").take(n, 1000) {
		tenants[d.Key] = true
	}
	scaletest.Report(t, "set in %.0f s; the leader holds them in %d MiB, and another agent has %d MiB, %d before; %.1f messages a second when idle, %.1f with one; "+
		"all published in %.0f s through a kill, with peaks of %d and %d MiB", setting.Seconds(), holding, otherAfter, otherBefore, withAll, withOne, publishing.Seconds(), first, second)
	equal(t, "tenants with a job", len(tenants), n)
	equal(t, "the leaders stay under 200 MiB", max(first, second) < 200, true)
	equal(t, "the other agent grew by at most 5 MiB", otherAfter <= otherBefore+5, true)
	equal(t, "idle traffic grew by at most 30%", withAll <= 1.3*withOne, true)
}

// NATS lists subjects only from the beginning, so a listing for each page would take quadratic time.
func TestPagingThroughSchedulesListsThemOnlyTwice(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		a := startAgent(t, settings{nats: server.url, yaml: manySchedules})
		a.setMany(200, "@yearly")
		var listings atomic.Int32
		if _, err := server.connect().Subscribe("$JS.API.STREAM.INFO.FL_SCHEDULES_jobs", func(m *nats.Msg) {
			if strings.Contains(string(m.Data), "fl.schedule.jobs.") {
				listings.Add(1)
			}
		}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		listed := strings.Fields(a.listSchedules("max=7"))
		time.Sleep(time.Second)
		equal(t, "listings", listings.Load(), 2)
		equal(t, "schedules in order", len(listed) == 200 && slices.IsSortedFunc(listed, func(a, b string) int {
			return strings.Compare(strings.TrimSuffix(a, "/report"), strings.TrimSuffix(b, "/report"))
		}), true)
		a.get("/v1/queues/jobs/schedules?max=7&after="+firstCursor(a), new(api.ScheduleList)) // a walk that is abandoned
		a.setSchedule("customer-999", "report", "", api.HeaderCron, "@yearly")
		a.deleteSchedule("customer-99", "report")
		again := a.listSchedules("max=7")
		equal(t, "the next walk sees changes", strings.Contains(again, "customer-999/") && !strings.Contains(again, "customer-99/"), true)
	})
}

func firstCursor(a *agent) string {
	var page api.ScheduleList
	a.get("/v1/queues/jobs/schedules?max=7", &page)
	return page.Next
}
