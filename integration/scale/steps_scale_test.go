//go:build long

package scale

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// publishForTenants publishes n jobs to the queue "q", and spreads them over the given number of tenants.
func publishForTenants(a *harness.Agent, n, tenants int) {
	jobs := make([]harness.BatchJob, n)
	for i := range jobs {
		jobs[i] = harness.BatchJob{Data: "x", Key: fmt.Sprint("tenant-", i%tenants)}
	}
	for batch := range slices.Chunk(jobs, 5000) {
		a.Batch("q", batch...)
	}
}

// runEach runs n jobs of the queue "q" on 16 connections, and settles each with the result of handle.
func runEach(a *harness.Agent, n int, handle func(api.Delivery) api.Settlement) {
	for done := 0; done < n; {
		got := a.App("q").Hold(min(n-done, 1600))
		var workers sync.WaitGroup
		for part := range slices.Chunk(got, 100) {
			workers.Go(func() {
				results := make([]api.Settlement, len(part))
				for i, d := range part {
					results[i] = handle(d)
					results[i].Token = d.Token
				}
				a.Settle(results...)
			})
		}
		workers.Wait()
		done += len(got)
	}
}

// The jobs end in a purge, which leaves all their steps to the leader's sweep.
func TestSleepingJobsWithStepsCostLittle(t *testing.T) {
	harness.BenchmarkOnly(t)
	n := scaletest.Size(100_000)
	q := harness.StartTracked(t, "fair_share: true, steps: true")
	a := q.Leader
	publishForTenants(a, n, 1000)
	began := time.Now()
	runEach(a, n, func(d api.Delivery) api.Settlement {
		for _, name := range []string{"extract", "summarise", "sleep"} {
			a.Step(d, name, string(harness.OutputOf(100)))
		}
		return api.Settlement{Result: api.Snooze, Delay: "24h"}
	})
	stored := time.Since(began)
	// The stream also holds the messages of the reserve, which are not steps.
	storedSteps := func() uint64 {
		stream, err := q.Server.JetStream().Stream(t.Context(), harness.StepStream)
		if err != nil {
			t.Fatal(err)
		}
		info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter("fl.steps.q.ballast.>"))
		if err != nil {
			t.Fatal(err)
		}
		steps := info.State.Msgs
		for _, reserve := range info.State.Subjects {
			steps -= reserve
		}
		return steps
	}
	harness.Equal(t, "stored steps", storedSteps(), uint64(3*n))

	// A cancelled job shows when a sweep has read the whole stream.
	a.Publish("q", "x", api.HeaderKey, "cancelled")
	last := a.App("q").Hold(1)[0]
	a.Step(last, "a", "1")
	a.MustRun("cancel", "q", "--key", "cancelled")
	awaitSteps := func(want int) time.Duration {
		began := time.Now()
		harness.Eventually(t, fmt.Sprint(want, " steps are left"), 10*time.Minute, func() bool {
			time.Sleep(time.Second)
			return storedSteps() == uint64(want)
		})
		return time.Since(began)
	}
	awaitSteps(3 * n)
	asleep := harness.HighWaterMiB(a)
	a.MustRun("purge", "q", "--yes")
	emptied := awaitSteps(0)
	scaletest.Report(t, "%.0f steps stored a second; the leader took %d MiB, and %d while it deleted them; the stream was empty %.0f s after a purge",
		float64(3*n)/stored.Seconds(), asleep, harness.HighWaterMiB(a), emptied.Seconds())
	harness.Equal(t, "the leader stays under 200 MiB", harness.HighWaterMiB(a) < 200, true)
}

func TestALookupCostsTheSameWithMoreTenants(t *testing.T) {
	harness.BenchmarkOnly(t)
	sizes := [2]int{scaletest.Size(10_000), scaletest.Size(100_000)}
	var agents [2]*harness.Agent
	var seqs [2]uint64
	for i, tenants := range sizes {
		agents[i] = harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q, fair_share: true}]\ncapsules: [{name: q, queues: [q], lease: 1h}]\n"})
		publishForTenants(agents[i], tenants, tenants)
		seqs[i] = agents[i].Publish("q", "x", api.HeaderKey, "mine").Seq
		app := agents[i].App("q")
		app.Take(30, 1)
		app.Hold(1)
	}
	var took [2][]time.Duration
	for range 2000 {
		for i, a := range agents {
			began := time.Now()
			if job := a.JobBySeq(seqs[i]); job.Place == nil || job.ExpectedAt.IsZero() {
				t.Fatalf("no estimate: %+v", job)
			}
			took[i] = append(took[i], time.Since(began))
		}
	}
	few, many := harness.Median(took[0]), harness.Median(took[1])
	scaletest.Report(t, "a median of %d µs with %d tenants, and %d µs with %d", few.Microseconds(), sizes[0], many.Microseconds(), sizes[1])
	harness.Equal(t, "the larger queue takes at most a third longer", many < few*4/3, true)
}
