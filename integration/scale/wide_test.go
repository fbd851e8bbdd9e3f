//go:build long

package scale

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// Each take of an agent that does not lead costs several round trips, so throughput scales only if the jobs under way grow with the
// free handlers. The network is slow enough that round trips decide, and not the machine.
func TestThroughputGrowsWithFreeHandlers(t *testing.T) {
	harness.BenchmarkOnly(t)
	server := harness.StartNATS(t)
	network := server.Link(t)
	leads := harness.StartAgent(t, harness.Settings{ID: "leads", NATS: network.URL, YAML: harness.FairLevels})
	works := harness.StartAgent(t, harness.Settings{ID: "works", NATS: network.URL, YAML: harness.FairLevels + "coordination: {lead: false}\n"})
	rate := func(handlers int) float64 {
		jobs := 40 * handlers
		network.Set(harness.LinkState{})
		for _, key := range harness.Numbered(10, "tenant") {
			leads.Batch("jobs", harness.BatchJobs(jobs/10, "m", harness.BatchJob{Key: key})...)
		}
		network.Set(harness.LinkState{Delay: 10 * time.Millisecond})
		ctx, stop := context.WithTimeout(t.Context(), 2*harness.Timeout)
		defer stop()
		var handled atomic.Int64
		began := time.Now()
		err := harness.ClientOf(works.Socket).Work(ctx, "main", handlers, func(context.Context, *client.Message) error {
			if handled.Add(1) == int64(jobs) {
				stop()
			}
			return nil
		})
		if err != nil || handled.Load() != int64(jobs) {
			t.Fatalf("%d of %d jobs were handled: %v", handled.Load(), jobs, err)
		}
		return float64(jobs) / time.Since(began).Seconds()
	}
	narrow, wide := rate(64), rate(512)
	scaletest.Report(t, "%.0f jobs a second with 64 handlers, %.0f with 512", narrow, wide)
	if wide < 3*narrow {
		t.Error("eight times the handlers do less than three times the work")
	}
}
