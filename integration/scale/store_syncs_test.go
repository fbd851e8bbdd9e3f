//go:build long

package scale

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestEveryLineOfABatchIsConfirmedByASlowDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, x := range map[string]struct{ duplicates, lines int }{
		"1500 lines": {0, 1500}, "10000 lines": {0, 10_000}, "behind duplicates, which need no sync": {3000, 1500},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "")
			q.Leader.Publish("q", "x", api.HeaderID, "same")
			body := strings.Repeat(`{"data":"x","id":"same"}`+"\n", x.duplicates) + strings.Repeat(`{"data":"x"}`+"\n", x.lines)
			outcomes := map[string]int{}
			for _, r := range q.Leader.BatchText("q", []byte(body)) {
				if r.Error != nil {
					outcomes[string(r.Error.Code)]++
				} else {
					outcomes["confirmed"]++
				}
			}
			harness.Equal(t, "the outcomes", fmt.Sprint(outcomes), fmt.Sprint(map[string]int{"confirmed": x.duplicates + x.lines}))
			harness.Eventually(t, "each job is stored once", harness.Timeout, func() bool { return q.Leader.Queue("q").Waiting == uint64(1+x.lines) })
		})
	}
}

// Together, the agents could give the server more syncs than it can do within their timeouts.
func TestEightAgentsShareTheSyncsOfASlowDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const agents, lines = 8, 2000
	server := harness.StartDiskWithSyncsOf(t, 20*time.Millisecond)
	var fleet []*harness.Agent
	for i := range agents {
		fleet = append(fleet, harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent-", i), NATS: server.URL, YAML: "queues: [{name: q}]\n"}))
	}
	var next uint64
	for _, round := range []string{"first", "second"} { // the agents know nothing of the disk before the first round
		var batches sync.WaitGroup
		for i, a := range fleet {
			batches.Go(func() {
				results := a.BatchText("q", harness.NamedLines(harness.Numbered(lines, fmt.Sprint(round, "-", i, "-")), harness.OneKey, 1))
				if codes := harness.CountErrorCodes(results); len(codes) > 0 || len(results) != lines {
					t.Errorf("agent %d gave %d answers in the %s round, with the errors %v", i, len(results), round, codes)
				}
			})
		}
		batches.Wait()
		stored := server.StoredJobs(next)
		harness.Equal(t, "the jobs of the "+round+" round", len(harness.SequencesOf(t, stored)), agents*lines)
		alone := len(stored) - harness.CountGrouped(stored)
		t.Logf("%d of %d jobs of the %s round had a sync of their own", alone, len(stored), round)
		harness.Equal(t, "at most a tenth of the jobs had a sync of their own", alone <= len(stored)/10, true)
		next = stored[len(stored)-1].Seq + 1
	}
}

// syncsOf returns how many fsyncs the server needed to store jobs: five for each atomic batch, and one for each other job.
func syncsOf(jobs []harness.StoredJob) (syncs int) {
	for i, j := range jobs {
		switch {
		case j.Group == "":
			syncs++
		case i == 0 || jobs[i-1].Group != j.Group:
			syncs += 5
		}
	}
	return syncs
}

// A busy machine can stall the agent in the middle of a request, which costs another group. So the test tries several requests.
func TestARequestOfAThousandJobsTakesFewSyncs(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartSlowDisk(t)
	a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q}]\n"})
	_, next := a.PublishUntilGrouped(server)
	var syncs []int
	for try := range 10 {
		names := harness.Numbered(1000, fmt.Sprint(try, "-"))
		results := a.BatchText("q", harness.NamedLines(names, harness.OneKey, 256))
		stored := server.StoredJobs(next)
		harness.WantStoredInOrder(t, names, results, stored)
		syncs, next = append(syncs, syncsOf(stored)), next+1000
	}
	t.Logf("syncs for each request: %v", syncs)
	harness.Equal(t, "some request took at most 10 syncs", slices.Min(syncs) <= 10, true)
}
