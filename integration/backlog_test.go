package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/scaletest"
)

func TestLargeJobsOfManyTenantsFitInMemory(t *testing.T) {
	slow(t)
	tenants, each := scaletest.Size(400), 10
	server := startNATS(t)
	s := settings{nats: server.url, dir: folder(t), yaml: fairLevels}
	startAgent(t, s).stop()
	publish, payload := server.publisher(), strings.Repeat("x", 100_000)
	for i := range tenants * each {
		publish(fmt.Sprint("fl.q.jobs.p1.t", i/each), payload)
	}
	a := startAgent(t, s)
	app, most := a.app("main"), 0
	for range tenants * each / 40 {
		app.take(40, 8)
		most = max(most, residentMiB(t, a))
	}
	scaletest.Report(t, "%d MiB", most)
	t.Logf("CPU: agent %v, server %v", cpu(t, a.process), cpu(t, server.process))
	if most > 128 {
		t.Errorf("%d MiB resident, want at most 128", most)
	}
}

func TestAFloodBehindAPausedJobIsCleaned(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, tenants := range []int{1, 100} {
		t.Run(fmt.Sprint(tenants, " tenants"), func(t *testing.T) { floodBehindAPause(t, tenants) })
	}
}

func floodBehindAPause(t *testing.T, tenants int) {
	t.Parallel()
	const rounds, bound = 12, 80_000
	each := scaletest.Size(10_000)
	server := startNATS(t)
	a := startAgent(t, settings{nats: server.url, yaml: fairLevels})
	a.must("pause", "jobs", "--key", "paused")
	a.publish("jobs", "first", api.HeaderKey, "paused", api.HeaderPriority, "1")
	js, err := jetstream.New(server.connect())
	if err != nil {
		t.Fatal(err)
	}
	app, most, payload := a.app("main"), uint64(0), strings.Repeat("x", 1000)
	for range rounds {
		server.flood(each, func(i int) string { return fmt.Sprint("fl.q.jobs.p1.t", i%tenants) }, func(int) string { return payload })
		app.take(each, 64)
		a.queue("jobs") // fails unless status answers
		stream, err := js.Stream(t.Context(), "FL_Q_jobs")
		if err != nil {
			t.Fatal(err)
		}
		most = max(most, stream.CachedInfo().State.Msgs)
	}
	scaletest.Report(t, "%d-tenant flood: at most %d stored", tenants, most)
	t.Logf("CPU: agent %v, server %v", cpu(t, a.process), cpu(t, server.process))
	if most > bound {
		t.Errorf("%d messages were stored at once", most)
	}
	a.must("resume", "jobs", "--key", "paused")
	equal(t, "the paused job", data(app.take(1, 1))[0], "first")
}

func TestTheNewestPlanWinsAfterAnOutage(t *testing.T) {
	t.Parallel()
	server := startNATS(t)
	s := settings{nats: server.url, dir: folder(t), yaml: `
queues: [{name: jobs, priority_levels: 2, fair_share: true, plans: {free: {in_flight: 1}, premium: {in_flight: 3}}}]
capsules: [{name: main, queues: [jobs]}]
`}
	startAgent(t, s).stop()
	publish := server.publisher()
	for i, plan := range []string{"premium", "free", "premium"} {
		publish(fmt.Sprintf("fl.q.jobs.p%d.acme", i%2), plan, api.HeaderPlan, plan)
	}
	equal(t, "jobs in flight at once", len(startAgent(t, s).app("main").hold(3)), 3)
}
