//go:build long

package scale

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

func TestManyAssignedPlansCostLittle(t *testing.T) {
	harness.BenchmarkOnly(t)
	const settling, window, callers = 5 * time.Second, 10 * time.Second, 16
	monitor := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	s := harness.Settings{NATS: harness.StartNATSWith(t, fmt.Sprintf("http: %q\n", monitor)).URL, YAML: harness.PlannedQueue}
	a, b := harness.StartAgent(t, s), harness.StartAgent(t, s)
	idle := func() float64 {
		time.Sleep(settling)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(window)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds()
	}
	without, plans := idle(), scaletest.Size(100_000)
	var assign errgroup.Group
	for first := range callers {
		admin := harness.NewAgent(t, a.Dir, a.Admin).HTTP
		assign.Go(func() error {
			for i := first; i < plans; i += callers {
				answer, text, err := a.Call(admin, http.MethodPut, fmt.Sprintf("/v1/queues/jobs/keys/customer-%d/plan", i), []byte(`{"plan":"premium"}`))
				if err != nil {
					return err
				}
				if answer.StatusCode != http.StatusOK {
					return fmt.Errorf("plan %d: %s", i, text)
				}
			}
			return nil
		})
	}
	if err := assign.Wait(); err != nil {
		t.Fatal(err)
	}
	knowsTheLast := func(a *harness.Agent) {
		harness.Eventually(t, "the agent knows the last plan", harness.Timeout, func() bool {
			return harness.AdminQueueCall[api.KeyPlan](a, 200, http.MethodGet, fmt.Sprintf("/keys/customer-%d/plan", plans-1), "").Plan == "premium"
		})
	}
	knowsTheLast(b)
	with := idle()
	began := time.Now()
	late := harness.StartAgent(t, s)
	knowsTheLast(late)
	started := time.Since(began)
	writer, other, newcomer := harness.HighWaterMiB(a), harness.HighWaterMiB(b), harness.HighWaterMiB(late)
	scaletest.Report(t, "the assigning agent took %d MiB, another %d, a new one %d and %.1f s to start; %.1f messages a second when idle, %.1f without plans",
		writer, other, newcomer, started.Seconds(), with, without)
	harness.Equal(t, "all stay under 200 MiB", max(writer, other, newcomer) < 200, true)
	harness.Equal(t, "idle traffic grew by at most 30%", with > 0 && with <= 1.3*without, true)
}
