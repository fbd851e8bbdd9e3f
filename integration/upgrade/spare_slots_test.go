//go:build long

package upgrade

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestADeployThatTurnsOnSpareSlotsStallsNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const before, after = "queues: [{name: q, fair_share: true}]\n", "queues: [{name: q, revision: 2, fair_share: {by: time, spare_slots: true}}]\n"
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithFollowUps)
	var workers harness.HangingWorkers
	await := func(what string, condition func() bool) { harness.Eventually(t, what, harness.Timeout, condition) }
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	old.Batch("q", harness.BatchJobs(20, "", harness.BatchJob{Key: "busy"})...)
	stopOld := workers.Start(t, old, 4)
	await("the old worker is full", func() bool { return workers.Hanging.Load() == 4 })

	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: after})
	stopNew := workers.Start(t, a, 4)
	await("both workers are full", func() bool { return workers.Hanging.Load() == 8 })
	await("the status names the old leader", func() bool { return a.HasWarning("spare_slots has no effect") })
	stopNew()
	stopOld()
	old.Stop()
	a.Publish("q", "", api.HeaderKey, "quiet")

	stopNew = workers.Start(t, a, 4)
	await("a slot is kept", func() bool {
		held := a.Queue("q").HeldBack
		return workers.Hanging.Load() == 3 && len(held) == 1 && held[0].Because == api.HeldBySpareSlots
	})
	stopNew()
	a.Stop()

	old = harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	workers.Start(t, old, 4)
	await("the old agent reads the journal, and fills every slot", func() bool { return workers.Hanging.Load() == 4 })
}

func TestADeployThatTurnsOnTheSlowStartStallsNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const (
		before = "queues: [{name: q, fair_share: {by: time, spare_slots: true}}]\n"
		after  = "queues: [{name: q, revision: 2, fair_share: {by: time, spare_slots: true, slow_start: true}}]\n"
	)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithSpareSlots)
	var workers harness.HangingWorkers
	await := func(what string, condition func() bool) { harness.Eventually(t, what, harness.Timeout, condition) }
	wantServed := func(a *harness.Agent, hanging int64) {
		await(fmt.Sprint(hanging, " jobs hang"), func() bool { return workers.Hanging.Load() == hanging })
		before := workers.QuietRuns.Load()
		a.Publish("q", "", api.HeaderKey, "quiet")
		await("the quiet job runs", func() bool { return workers.QuietRuns.Load() > before })
	}
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	stopOld := workers.Start(t, old, 8)
	wantServed(old, 0)
	old.Batch("q", harness.BatchJobs(40, "", harness.BatchJob{Key: "busy"})...)
	wantServed(old, 7)

	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: after})
	await("the status names the old leader", func() bool { return a.HasWarning("slow_start has no effect") })
	wantServed(a, 7)
	stopOld()
	old.Stop()
	stopNew := workers.Start(t, a, 8)
	wantServed(a, 4)

	// An older agent's slots count, and its workers obey the new leader.
	old = harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: before})
	stopOld = workers.Start(t, old, 8)
	wantServed(old, 8)
	stopNew()
	stopOld()
	a.Stop()
	workers.Start(t, old, 8)
	wantServed(old, 7)
}
