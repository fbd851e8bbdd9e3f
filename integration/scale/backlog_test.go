//go:build long

package scale

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

func TestLargeJobsOfManyTenantsFitInMemory(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	tenants, each := scaletest.Size(400), 10
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: harness.FairLevels}
	harness.StartAgent(t, s).Stop()
	publish, payload := server.Publisher(), strings.Repeat("x", 100_000)
	for i := range tenants * each {
		publish(fmt.Sprint("fl.q.jobs.p1.t", i/each), payload)
	}
	a := harness.StartAgent(t, s)
	app, most := a.App("main"), 0
	for range tenants * each / 40 {
		app.Take(40, 8)
		most = max(most, residentMiB(t, a))
	}
	scaletest.Report(t, "%d MiB", most)
	t.Logf("CPU: agent %v, server %v", harness.CPUTime(t, a.Process), harness.CPUTime(t, server.Process))
	if most > 128 {
		t.Errorf("%d MiB resident, want at most 128", most)
	}
}

func TestTheNewestPlanWinsAfterAnOutage(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: `
queues: [{name: jobs, priority_levels: 2, fair_share: true, plans: {free: {in_flight: 1}, premium: {in_flight: 3}}}]
capsules: [{name: main, queues: [jobs]}]
`}
		harness.StartAgent(t, s).Stop()
		publish := server.Publisher()
		for i, plan := range []string{"premium", "free", "premium"} {
			publish(fmt.Sprintf("fl.q.jobs.p%d.acme", i%2), plan, api.HeaderPlan, plan)
		}
		harness.Equal(t, "jobs in flight at once", len(harness.StartAgent(t, s).App("main").Hold(3)), 3)
	})
}
