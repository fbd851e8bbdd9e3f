//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestADamagedStepFailsOnlyItsOwnJob(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, steps: true, ack_wait: 5m}]\ncapsules: [{name: q, queues: [q], lease: 5m}]\n"}
	a := harness.StartAgent(t, s)
	for _, d := range []api.Delivery{holdWithStep(a, "healthy"), holdWithStep(a, "damaged"), holdWithStep(a, "cancelled")} {
		a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "0s"})
	}
	a.Stop()
	server.Restart(func() { flipBit(t, blockFiles(server, harness.StepStream)[0], "damaged") })
	a = harness.StartAgent(t, s)
	a.MustRun("cancel", "q", "--id", "cancelled")
	held := a.App("q").Hold(2)
	harness.Equal(t, "the healthy job's steps", a.Steps(held[0]), `a="healthy"`)
	harness.Eventually(t, "the damaged job gets an error that clients do not repeat", harness.Timeout, func() bool {
		status, _, refusal := a.TryStep(held[1], "b", "1")
		return status == http.StatusInternalServerError && strings.Contains(refusal.Message, "--restart")
	})
	if !a.HasWarning(harness.StepStream, "store check") {
		t.Error("the status does not name the damage")
	}
	server.AwaitStored(harness.StepStream, 2)
	a.SettleOne(held[1], api.Settlement{Result: api.Reject})
	a.MustRun("dead", "retry", "q", fmt.Sprint(held[1].Seq), "--restart")
	a.Step(a.App("q").Hold(1)[0], "a", "1")
}

func TestManyJobsWithLargeStepsResumeTogether(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	// The server's limit is a quarter of its default, and the 60 jobs read four times as much.
	q := harness.StartTrackedOn(t, harness.StartNATSWith(t, "max_pending: 16MB\n"), "steps: true")
	d := holdWithStep(q.Member, "x")
	for i := range 4 {
		q.Member.Step(d, fmt.Sprint(i), string(harness.OutputOf(200_000)))
	}
	var reads sync.WaitGroup
	for range 60 {
		reads.Go(func() {
			if answer, text, err := q.Member.Call(q.Member.HTTP, "GET", "/v1/messages/"+d.Token+"/steps", nil); err != nil || answer.StatusCode != http.StatusOK {
				t.Errorf("%v %.200s", err, text)
			}
		})
	}
	reads.Wait()
}

// NATS can bring purged messages back after a crash, if the purge emptied a block.
func TestStepsThatACrashBringsBackFillNoStream(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "steps: {max_bytes: 8MiB}, limits: {max_bytes: 8MiB}, storage: {step_bytes: 8MiB}")
	fill := func(d api.Delivery) {
		for i := range 70 {
			q.Leader.Step(d, fmt.Sprint(i), string(harness.OutputOf(100_000)))
		}
	}
	storedSteps := func() int { // each step has its own subject, and so has each piece of the reserve
		return len(slices.DeleteFunc(q.Server.Subjects(harness.StepStream), func(subject string) bool { return strings.Contains(subject, ".ballast.") }))
	}
	next := holdWithStep(q.Leader, "next")
	for round := range 2 {
		d := holdWithStep(q.Leader, fmt.Sprint(round))
		fill(d)
		q.Leader.SettleOne(d, api.Settlement{Result: api.Ack})
		harness.Eventually(t, "only the other job's step is stored", harness.Timeout, func() bool { return storedSteps() == 1 })
		q.Leader.SettleOne(next, api.Settlement{Result: api.Extend, Lease: "5m"})
	}
	q.Server.Kill()
	q.Server.Start()
	t.Logf("%d steps came back", storedSteps()-1)
	harness.Eventually(t, "the agent has reconnected", harness.Timeout, func() bool { _, _, refusal := q.Leader.TryStep(next, "a", "0"); return refusal == nil })
	fill(next)
}
