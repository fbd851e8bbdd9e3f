//go:build long

package behaviour

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestAQueueSaysWhenCostBurstHasLeftItsJournal(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, limits: {cost_rate: 10/s, cost_burst: 5}}]\n"})
		requires := func() bool { return slices.Contains(a.Queue("q").JournalRequires, journal.FeatureCostBurst) }
		harness.Eventually(t, "the feature is required", harness.Timeout, requires)
		a.Reload(", cost_burst: 5", "", "reloaded")
		harness.Equal(t, "required just after the reload", requires(), true)
		harness.Eventually(t, "the feature has left", harness.Timeout, func() bool { return !requires() })
		a.Kill()

		stream, err := server.JetStream().Stream(t.Context(), "FL_J_q")
		if err != nil {
			t.Fatal(err)
		}
		for seq := stream.CachedInfo().State.LastSeq; ; seq-- { // a new leader reads back to the start of the last snapshot
			m, err := stream.GetMsg(t.Context(), seq)
			if err != nil {
				t.Fatal(err)
			}
			r, err := journal.Decode(m.Data)
			if err != nil || slices.Contains(r.Features.Names, journal.FeatureCostBurst) {
				t.Fatalf("an older agent could not read %s: %v", m.Data, err)
			}
			if r.Part != nil && r.Part.Number == 1 {
				return
			}
		}
	})
}
