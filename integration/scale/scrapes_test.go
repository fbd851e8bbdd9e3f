//go:build long

package scale

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// However many agents are scraped, JetStream is not asked to list tenants or delayed jobs for each of them.
func TestScrapedAgentsShareOneCount(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	agents, tenants, delayed := harness.BySize(scaletest.Size(30), 4), harness.BySize(scaletest.Size(100_000), 2000), harness.BySize(scaletest.Size(20_000), 2000)
	server := harness.StartNATS(t)
	fleet := map[string]*harness.Agent{}
	var first *harness.Agent
	for i := range agents {
		address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
		fleet[address] = harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent", i), NATS: server.URL, Probes: address, YAML: harness.FairLevels})
		if i == 0 {
			first = fleet[address]
		}
	}
	jobs := harness.BatchJobs(tenants, "t", harness.BatchJob{})
	for i := range jobs {
		jobs[i].Key = jobs[i].Data
	}
	first.Batch("jobs", jobs...)
	first.BatchText("jobs", []byte(strings.Repeat(`{"data":"x","priority":0,"delay":"1h"}`+"\n", delayed)))
	want := harness.Metrics{"fairlead_tenants{queue=jobs}": float64(tenants), "fairlead_delayed_messages{priority=0,queue=jobs}": float64(delayed)}
	harness.Eventually(t, "everything is counted", harness.Timeout, func() bool {
		q := first.Queue("jobs")
		return q.KeysTotal == tenants && q.Delayed == uint64(delayed)
	})
	leader := first.Queue("jobs").Leader

	listings := countListings(t, server)
	var scrapes sync.WaitGroup
	for address := range fleet {
		scrapes.Go(func() { _, _, _ = harness.Probe(address, "/metrics") }) // all at once; the figures are checked next
	}
	scrapes.Wait()
	for address, a := range fleet {
		a.AwaitMetrics(address, want)
	}
	scaletest.Report(t, "%d listings for %d agents", listings.Load(), agents)
	harness.Equal(t, "listings", listings.Load(), 0)
	harness.Equal(t, "the leader", first.Queue("jobs").Leader, leader)
}

// countListings counts the requests that list the subjects of a stream, but for the search for delayed jobs that are due.
func countListings(t *testing.T, server *harness.NATSServer) *atomic.Int64 {
	t.Helper()
	n, nc := new(atomic.Int64), server.Connect()
	_, err := nc.Subscribe("$JS.API.STREAM.INFO.*", func(m *nats.Msg) {
		text := string(m.Data)
		mover := strings.Contains(text, names.DueToken+".") || strings.Contains(text, names.ScheduledToken+".")
		if strings.Contains(text, `"subjects_filter":"fl.`) && !mover {
			n.Add(1)
		}
	})
	if err != nil || nc.Flush() != nil {
		t.Fatalf("cannot watch JetStream's API: %v", err)
	}
	return n
}
