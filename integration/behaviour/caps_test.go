//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The agent that holds both permits of a key is killed: others have them after the acknowledgement wait, and not before. Until then other
// keys go on.
func TestPermitsOfAKilledAgentComeBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const ackWait = 6 * time.Second // the leader last heard of the permits up to a third of it before the kill
	server := harness.StartNATS(t)
	p := harness.StartPool(t, server, 2, "queues: [{name: jobs, fair_share: true, concurrency_per_key: 2, ack_wait: 6s}]\ncapsules: [{name: main, queues: [jobs], concurrency: 10}]\n")
	p.At(0).Batch("jobs", harness.BatchJobs(6, "m", harness.BatchJob{Key: "k"})...)
	p.At(0).App("main").Hold(2)
	p.At(0).Kill()
	killed := time.Now()
	p.At(1).Publish("jobs", "m", api.HeaderKey, "other")
	app := p.At(1).App("main")
	harness.Equal(t, "messages of another key meanwhile", len(app.PullKey("other", 1, harness.Timeout)), 1)
	harness.Equal(t, "messages of the key right after the kill", len(app.PullKey("k", 1, ackWait/2-time.Since(killed))), 0)
	harness.Equal(t, "messages of the key after the wait", len(app.PullKey("k", 2, ackWait+5*time.Second)), 2)
	harness.Equal(t, "messages of the key beyond the cap", len(app.PullKey("k", 1, time.Second)), 0)
}
