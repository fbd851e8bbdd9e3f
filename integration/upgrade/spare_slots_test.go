package upgrade

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startHangingWorker runs a worker with four slots, whose jobs hang unless they are the quiet tenant's. It counts the jobs that
// hang. The returned function stops it.
func startHangingWorker(t *testing.T, a *harness.Agent, hanging *atomic.Int64) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = harness.ClientOf(a.Socket).Work(ctx, "q", 4, func(_ context.Context, m *client.Message) error {
			if m.Key == "quiet" {
				return nil
			}
			hanging.Add(1)
			defer hanging.Add(-1)
			<-ctx.Done()
			return client.RetryAfter(0, ctx.Err())
		}, client.Logger(slog.New(slog.DiscardHandler)))
	})
	stop = func() { cancel(); worker.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestADeployThatTurnsOnSpareSlotsStallsNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const before, after = "queues: [{name: q, fair_share: true}]\n", "queues: [{name: q, revision: 2, fair_share: {by: time, spare_slots: true}}]\n"
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithFollowUps)
	var hanging atomic.Int64
	await := func(what string, condition func() bool) { harness.Eventually(t, what, harness.Timeout, condition) }
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	old.Batch("q", harness.BatchJobs(20, "", harness.BatchJob{Key: "busy"})...)
	stopOld := startHangingWorker(t, old, &hanging)
	await("the old worker is full", func() bool { return hanging.Load() == 4 })

	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: after})
	stopNew := startHangingWorker(t, a, &hanging)
	await("both workers are full", func() bool { return hanging.Load() == 8 })
	await("the status names the old leader", func() bool { return a.HasWarning("spare_slots has no effect") })
	stopNew()
	stopOld()
	old.Stop()
	a.Publish("q", "", api.HeaderKey, "quiet")

	stopNew = startHangingWorker(t, a, &hanging)
	await("a slot is kept", func() bool {
		held := a.Queue("q").HeldBack
		return hanging.Load() == 3 && len(held) == 1 && held[0].Because == api.HeldBySpareSlots
	})
	stopNew()
	a.Stop()

	old = harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	startHangingWorker(t, old, &hanging)
	await("the old agent reads the journal, and fills every slot", func() bool { return hanging.Load() == 4 })
}
