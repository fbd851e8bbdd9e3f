package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/scaletest"
)

// litterFlood is jobs that are published and finished as fast as the machine allows, behind one that stays.
type litterFlood struct {
	jobs, bytes, tenants int
}

// run returns the most that the stream has held, and the jobs a second.
func (f litterFlood) run(t *testing.T, server *natsServer, a *agent) (most jetstream.StreamState, rate int) {
	const rounds = 40
	js, err := jetstream.New(server.connect())
	if err != nil {
		t.Fatal(err)
	}
	app, each, payload, began := a.app("main"), f.jobs/rounds, strings.Repeat("x", f.bytes), time.Now()
	for range rounds {
		server.flood(each, func(i int) string { return fmt.Sprint("fl.q.jobs.p1.t", i%f.tenants) }, func(int) string { return payload })
		app.take(each, 1000)
		a.queue("jobs") // fails unless status answers
		stream, err := js.Stream(t.Context(), "FL_Q_jobs")
		if err != nil {
			t.Fatal(err)
		}
		if state := stream.CachedInfo().State; state.Bytes > most.Bytes {
			most = state
		}
	}
	t.Logf("CPU: agent %v, server %v", cpu(t, a.process), cpu(t, server.process))
	equal(t, "terms", termsOf(a), 1)
	return most, int(float64(rounds*each) / time.Since(began).Seconds())
}

func TestAFloodBehindAPausedJobIsCleaned(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, tenants := range []int{1, 100} {
		t.Run(fmt.Sprint(tenants, " tenants"), func(t *testing.T) {
			server := startNATS(t)
			a := startAgent(t, settings{nats: server.url, yaml: fairLevels})
			a.must("pause", "jobs", "--key", "paused")
			a.publish("jobs", "first", api.HeaderKey, "paused", api.HeaderPriority, "1")
			most, rate := litterFlood{jobs: often(scaletest.Size(640_000), 100_000), bytes: 1000, tenants: tenants}.run(t, server, a)
			scaletest.Report(t, "%d-tenant flood: %d stored, at %d a second", tenants, most.Msgs, rate)
			equal(t, "at most 80,000 were stored at once", most.Msgs <= 80_000, true)
			a.must("resume", "jobs", "--key", "paused")
			equal(t, "the paused job", data(a.app("main").take(1, 1))[0], "first")
		})
	}
}

// No purge can remove these, so each takes a request of its own, over a network. Only the full size could exceed the bound; the small
// one shows that the hung job survives.
func TestAFloodBehindItsOwnTenantsJobStaysWithinTheBound(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	network := server.link(t)
	network.change(linkState{delay: time.Millisecond})
	a := startAgent(t, settings{nats: network.url, yaml: strings.Replace(fairLevels, "concurrency:", "lease: 1h, concurrency:", 1)})
	a.publish("jobs", "first", api.HeaderKey, "t0", api.HeaderPriority, "1")
	hung := a.app("main").hold(1)[0]
	most, rate := litterFlood{jobs: often(scaletest.Size(1_000_000), 30_000), bytes: 2000, tenants: 1}.run(t, server, a)
	scaletest.Report(t, "%d MiB stored, at %d a second", most.Bytes>>20, rate)
	equal(t, "at most 1 GiB was stored at once", most.Bytes <= 1<<30, true)
	equal(t, "giving the hung job back", a.say(hung, api.Settlement{Result: api.Nack}), api.StatusOK)
	equal(t, "the hung job", data(a.app("main").take(1, 1))[0], "first")
}
