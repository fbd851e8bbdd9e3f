//go:build long

package behaviour

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/base/workhook"
)

// startSupervisedWorker runs a worker as "fairlead work --url" does. stop returns when the worker has ended.
func startSupervisedWorker(t *testing.T, a *harness.Agent, handler client.Handler) (allowPulls func(bool), stop func()) {
	c, started, ended := harness.ClientOf(a.Socket), make(chan func(bool)), make(chan struct{})
	ctx, cancel := context.WithCancel(workhook.WithSupervisor(t.Context(), func(_ context.Context, allow func(bool)) { started <- allow }))
	go func() {
		defer close(ended)
		defer c.Close()
		if err := c.Work(ctx, "q", 4, handler, client.Lease(time.Minute), client.AbandonAfter(math.MaxInt64), client.Logger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	}()
	return <-started, func() { cancel(); <-ended }
}

func TestASupervisedWorkerTakesJobsOnlyWhileItMay(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}]\n"})
		ran := make(chan *client.Message, 8)
		allowPulls, stop := startSupervisedWorker(t, a, func(_ context.Context, m *client.Message) error { ran <- m; return nil })
		defer stop()
		for range 2 { // in the second round, a pull was open
			a.Publish("q", "x")
			time.Sleep(10 * time.Second)
			harness.Equal(t, "the jobs that ran too early", len(ran), 0)
			allowPulls(true)
			harness.Equal(t, "the job runs for the first time", (<-ran).Attempt, 1)
			time.Sleep(time.Second)
			allowPulls(false)
			time.Sleep(time.Second)
		}
	})
}

func TestAStoppingSupervisedWorkerWaitsOneLeaseForARevokedJob(t *testing.T) {
	for name, timeout := range map[string]string{"a timeout": "5s", "a cancellation": ""} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}]\n"})
			a.Publish("q", "x", api.HeaderID, "j", api.HeaderTimeout, timeout)
			started := make(chan struct{})
			var outlasted time.Duration
			allowPulls, stop := startSupervisedWorker(t, a, func(ctx context.Context, _ *client.Message) error {
				close(started)
				<-ctx.Done()
				revokedAt := time.Now()
				<-workhook.Lease(ctx).Done()
				outlasted = time.Since(revokedAt)
				return context.Cause(ctx)
			})
			allowPulls(true)
			<-started
			if timeout == "" {
				if err := a.AdminCall("POST", "/v1/queues/q/cancel", `{"id":"j"}`, new(map[string]any)); err != nil {
					t.Fatal(err)
				}
			}
			stop()
			harness.Equal(t, "the time from the revocation to the end of the lease", outlasted.Round(time.Second), time.Minute)
		})
	}
}
