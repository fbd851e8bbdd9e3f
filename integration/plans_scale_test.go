package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/scaletest"
)

func TestManyAssignedPlansCostLittle(t *testing.T) {
	benchmarkOnly(t)
	const settling, window, callers = 5 * time.Second, 10 * time.Second, 16
	monitor := fmt.Sprint("127.0.0.1:", freePort(t))
	s := settings{nats: startNATSWith(t, fmt.Sprintf("http: %q\n", monitor)).url, yaml: plannedQueue}
	a, b := startAgent(t, s), startAgent(t, s)
	idle := func() float64 {
		time.Sleep(settling)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(window)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds()
	}
	without, plans := idle(), scaletest.Size(100_000)
	var assign errgroup.Group
	for first := range callers {
		admin := newAgent(t, a.dir, a.admin).http
		assign.Go(func() error {
			for i := first; i < plans; i += callers {
				answer, text, err := a.call(admin, http.MethodPut, fmt.Sprintf("/v1/queues/jobs/keys/customer-%d/plan", i), []byte(`{"plan":"premium"}`))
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
	knowsTheLast := func(a *agent) {
		eventually(t, "the agent knows the last plan", patience, func() bool {
			return operate[api.KeyPlan](a, 200, http.MethodGet, fmt.Sprintf("/keys/customer-%d/plan", plans-1), "").Plan == "premium"
		})
	}
	knowsTheLast(b)
	with := idle()
	began := time.Now()
	late := startAgent(t, s)
	knowsTheLast(late)
	started := time.Since(began)
	writer, other, newcomer := highWaterMiB(a), highWaterMiB(b), highWaterMiB(late)
	scaletest.Report(t, "the assigning agent took %d MiB, another %d, a new one %d and %.1f s to start; %.1f messages a second when idle, %.1f without plans",
		writer, other, newcomer, started.Seconds(), with, without)
	equal(t, "all stay under 200 MiB", max(writer, other, newcomer) < 200, true)
	equal(t, "idle traffic grew by at most 30%", with > 0 && with <= 1.3*without, true)
}
