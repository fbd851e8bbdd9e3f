//go:build long

package scale

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

var threeLevels = strings.Replace(harness.JournalYAML, "name: q", "name: q, fair_share: true, priority_levels: 3", 1)

func userSubject(i int) string { return fmt.Sprint("fl.q.q.p1.user-", i) }

// failOverToAnUrgentJob kills the leader and starts another agent. It reports how long an urgent job then waits, and how
// long it takes until the queue has counted its jobs. It returns the memory of the first leader.
func failOverToAnUrgentJob(t *testing.T, s *harness.JournalFixture) (firstMiB int, status api.QueueStatus) {
	t.Helper()
	firstMiB = harness.HighWaterMiB(s.Agent)
	s.Agent.Kill()
	s.Server.Publisher()("fl.q.q.p0.vip", "urgent")
	began, serverCPU := time.Now(), harness.CPUTime(t, s.Server.Process)
	s.Agent = harness.StartAgent(t, s.Settings)
	report := func(what string) {
		scaletest.Report(t, "%s after %.1f s (CPU: %.1f s in the agent, %.1f s in NATS)", what, time.Since(began).Seconds(),
			harness.CPUTime(t, s.Agent.Process).Seconds(), (harness.CPUTime(t, s.Server.Process) - serverCPU).Seconds())
	}
	var got []api.Delivery
	harness.Eventually(t, "a job arrives", 5*time.Minute, func() bool {
		got, _ = s.Agent.App("c").TryPull(1, time.Second)
		return len(got) > 0
	})
	report("an urgent job")
	harness.Equal(t, "the first job", harness.Payloads(got)[0], "urgent")
	harness.Equal(t, "its ack", s.Agent.SettleOne(got[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Eventually(t, "the jobs are counted", 5*time.Minute, func() bool {
		return s.Agent.AdminCall("GET", "/v1/queues/q", "", &status) == nil
	})
	report("all levels")
	return firstMiB, status
}

func TestAMillionTenants(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	tenants := harness.BySize(scaletest.Size(1_000_000), 60_000)
	s := harness.NewJournalFixture(t, "", threeLevels)
	s.Server.Flood(tenants, userSubject, strconv.Itoa)
	first, status := failOverToAnUrgentJob(t, s)
	harness.Equal(t, "tenants", status.KeysTotal, tenants)
	harness.Equal(t, "waiting jobs", int(status.Waiting), tenants)
	// Single pulls check the leader's order. Large pulls then check that the capsule keeps it.
	for i, job := range harness.Payloads(s.Agent.App("c").Take(tenants/50, 1)) {
		if job != strconv.Itoa(i) {
			t.Fatalf("job %s came instead of %d", job, i)
		}
	}
	began := time.Now()
	later := harness.Payloads(s.Agent.App("c").Take(tenants/3, 500))
	for i, job := range later {
		if want := tenants/50 + i; job != strconv.Itoa(want) {
			t.Errorf("with large pulls, job %s came instead of %d", job, want)
			break
		}
	}
	slices.Sort(later)
	harness.Equal(t, "different jobs", len(slices.Compact(later)), tenants/3)
	second := harness.HighWaterMiB(s.Agent)
	scaletest.Report(t, "then %.0f jobs a second; the leader took %d MiB, its successor %d", float64(tenants/3)/time.Since(began).Seconds(), first, second)
	harness.Equal(t, "both stay under 512 MiB", max(first, second) < 512, true)
}

func TestAMillionSleepingJobs(t *testing.T) {
	harness.BenchmarkOnly(t)
	jobs := scaletest.Size(1_000_000)
	s := harness.NewJournalFixture(t, "", threeLevels)
	s.Server.Flood(jobs, func(i int) string { return userSubject(i % 1000) }, strconv.Itoa)
	app := s.Agent.App("c")
	for range jobs / 500 {
		for _, d := range app.Hold(500) {
			app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Snooze, Delay: "24h"})
		}
		app.Flush()
	}
	first, status := failOverToAnUrgentJob(t, s)
	harness.Equal(t, "jobs that woke early", int(status.Waiting), 0)
	second := harness.HighWaterMiB(s.Agent)
	scaletest.Report(t, "the leader took %d MiB, its successor %d", first, second)
	harness.Equal(t, "both stay under 768 MiB", max(first, second) < 768, true)
}

func TestALeaderSaysThatItsMemoryIsShort(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	harness.StartAgent(t, harness.Settings{ID: "small", NATS: server.URL, YAML: threeLevels, Env: []string{"GOMEMLIMIT=40MiB"}}).App("c").WantEmpty()
	other := harness.StartAgent(t, harness.Settings{ID: "other", NATS: server.URL, YAML: threeLevels + "coordination: {lead: false}\n"})
	harness.Equal(t, "memory needed for an empty queue", other.Queue("q").MemoryNeededBytes, 0)
	server.Flood(50_000, func(i int) string { return userSubject(i / 2) }, strconv.Itoa)
	harness.Eventually(t, "another agent has the warning and the size", harness.Timeout, func() bool {
		return other.HasWarning("small is near its memory limit", "25000 tenants", "queue q", " MiB") && other.Queue("q").MemoryNeededBytes >= 64<<20
	})
}
