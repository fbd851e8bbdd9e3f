//go:build long

package behaviour

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAnAgentThatDeliversNothingKnowsTheWeightsOfJobs(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		q.Leader.Publish("q", "job", api.HeaderKey, "acme", api.HeaderWeight, "3")
		q.Leader.Publish("q", "job", api.HeaderKey, "globex")
		harness.Eventually(t, "the member shows the fair shares", harness.Timeout, func() bool {
			var o api.Overview
			q.Member.Get("/v1/overview", &o)
			fair := map[string]float64{}
			for _, queue := range o.Queues {
				for _, tenant := range queue.Tenants {
					fair[tenant.Key] = tenant.Fair
				}
			}
			return fmt.Sprint(fair) == "map[acme:0.75 globex:0.25]"
		})
	})
}
