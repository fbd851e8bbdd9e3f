//go:build long

package recovery

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAFloodedActiveConsumerYieldsToAnIdleOne(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const queues = "queues: [{name: flood}, {name: jobs, single_active_consumer: true}]\n"
		server := harness.StartNATS(t)
		busy := harness.StartAgent(t, harness.Settings{ID: "busy", NATS: server.URL, YAML: queues + "capsules: [{name: main, queues: [flood, jobs], consumer_priority: 5}]\n"})
		idle := harness.StartAgent(t, harness.Settings{ID: "idle", NATS: server.URL, YAML: queues})
		flooded, standby := busy.App("main"), idle.App("jobs")
		harness.Eventually(t, "the first agent holds the lease", harness.Timeout, func() bool {
			flooded.WantEmpty()
			return busy.Capsule("main").Queues[1].Lease == api.LeaseHolder
		})
		const flood = 160 // at least eight seconds
		busy.Batch("flood", harness.BatchJobs(flood, "m", harness.BatchJob{})...)
		busy.Publish("jobs", "waits")
		for i := range flood {
			flooded.Take(1, 1)
			if len(standby.Pull(1, 50*time.Millisecond)) > 0 {
				t.Logf("the standby took over after %d jobs of the flood", i+1)
				return
			}
		}
		t.Error("the idle worker got nothing during the whole flood")
	})
}
