//go:build long

package scale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// garbageFlood is jobs that are published and finished as fast as the machine allows, behind one that stays.
type garbageFlood struct {
	jobs, bytes, tenants int
}

// run returns the most that the stream has held, and the jobs a second.
func (f garbageFlood) run(t *testing.T, server *harness.NATSServer, a *harness.Agent) (most jetstream.StreamState, rate int) {
	const rounds = 40
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	app, each, payload, began := a.App("main"), f.jobs/rounds, strings.Repeat("x", f.bytes), time.Now()
	for range rounds {
		server.Flood(each, func(i int) string { return fmt.Sprint("fl.q.jobs.p1.t", i%f.tenants) }, func(int) string { return payload })
		app.Take(each, 1000)
		a.Queue("jobs") // fails unless status answers
		stream, err := js.Stream(t.Context(), "FL_Q_jobs")
		if err != nil {
			t.Fatal(err)
		}
		if state := stream.CachedInfo().State; state.Bytes > most.Bytes {
			most = state
		}
	}
	t.Logf("CPU: agent %v, server %v", harness.CPUTime(t, a.Process), harness.CPUTime(t, server.Process))
	harness.Equal(t, "terms", harness.CountTerms(a), 1)
	return most, int(float64(rounds*each) / time.Since(began).Seconds())
}

func TestAFloodBehindAPausedJobIsCleaned(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, tenants := range []int{1, 100} {
		t.Run(fmt.Sprint(tenants, " tenants"), func(t *testing.T) {
			server := harness.StartNATS(t)
			a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.FairLevels})
			a.MustRun("pause", "jobs", "--key", "paused")
			a.Publish("jobs", "first", api.HeaderKey, "paused", api.HeaderPriority, "1")
			most, rate := garbageFlood{jobs: harness.BySize(scaletest.Size(640_000), 100_000), bytes: 1000, tenants: tenants}.run(t, server, a)
			scaletest.Report(t, "%d-tenant flood: %d stored, at %d a second", tenants, most.Msgs, rate)
			harness.Equal(t, "at most 80,000 were stored at once", most.Msgs <= 80_000, true)
			a.MustRun("resume", "jobs", "--key", "paused")
			harness.Equal(t, "the paused job", harness.Payloads(a.App("main").Take(1, 1))[0], "first")
		})
	}
}

// No purge can remove these, so each takes a request of its own, over a network. Only the full size could exceed the bound; the small
// one shows that the hung job survives.
func TestAFloodBehindItsOwnTenantsJobStaysWithinTheBound(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	network := server.Link(t)
	network.Change(harness.LinkState{Delay: time.Millisecond})
	a := harness.StartAgent(t, harness.Settings{NATS: network.URL, YAML: strings.Replace(harness.FairLevels, "concurrency:", "lease: 1h, concurrency:", 1)})
	a.Publish("jobs", "first", api.HeaderKey, "t0", api.HeaderPriority, "1")
	hung := a.App("main").Hold(1)[0]
	most, rate := garbageFlood{jobs: harness.BySize(scaletest.Size(1_000_000), 30_000), bytes: 2000, tenants: 1}.run(t, server, a)
	scaletest.Report(t, "%d MiB stored, at %d a second", most.Bytes>>20, rate)
	harness.Equal(t, "at most 1 GiB was stored at once", most.Bytes <= 1<<30, true)
	harness.Equal(t, "giving the hung job back", a.SettleOne(hung, api.Settlement{Result: api.Nack}), api.StatusOK)
	harness.Equal(t, "the hung job", harness.Payloads(a.App("main").Take(1, 1))[0], "first")
}
