//go:build long

package scale

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// Each round publishes and runs three jobs for each tenant, with and without the setting in turn. In the crowded case,
// the jobs of three paused tenants keep 60 % of the queue full.
func TestTheSpeedWithSharesOfStorage(t *testing.T) {
	harness.BenchmarkOnly(t)
	tenants := scaletest.Size(10_000)
	for _, pausedTenants := range []int{0, 3} {
		var publishing, working [2][]time.Duration
		for round := range 10 {
			i := round % 2
			t.Run("round", func(t *testing.T) { // a new queue, so that no finished jobs of earlier rounds fill it
				a := harness.StartTracked(t, fmt.Sprintf("fair_share: {storage: %t}, limits: {max_messages: %d}", i == 1, 15*tenants)).Leader
				for n := range pausedTenants {
					a.MustRun("pause", "q", "--key", fmt.Sprint(n))
					a.Batch("q", harness.BatchJobs(3*tenants, "", harness.BatchJob{Key: fmt.Sprint(n)})...)
				}
				began := time.Now()
				publishForTenants(a, 3*tenants, tenants)
				published := time.Now()
				runEach(a, 3*tenants, func(api.Delivery) api.Settlement { return api.Settlement{Result: api.Ack} })
				publishing[i], working[i] = append(publishing[i], published.Sub(began)), append(working[i], time.Since(published))
				harness.Equal(t, "waiting jobs", int(a.Queue("q").Waiting), pausedTenants*3*tenants)
			})
		}
		speed := func(took [2][]time.Duration) float64 {
			return harness.Median(took[0]).Seconds() / harness.Median(took[1]).Seconds()
		}
		scaletest.Report(t, "from %d%% full: publishing at %.2f of the speed, and working at %.2f", 20*pausedTenants, speed(publishing), speed(working))
	}
}
