//go:build long

package scale

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// slots is a set of workers that run one job of the queue "q" each.
type slots struct {
	workers sync.WaitGroup
	stop    context.CancelFunc

	mu      sync.Mutex
	started map[uint64]time.Time // the first start of each job
}

func startSlots(a *harness.Agent, n int, handle func(api.Delivery) api.Settlement) *slots {
	ctx, stop := context.WithCancel(a.T.Context())
	s := &slots{stop: stop, started: map[uint64]time.Time{}}
	a.T.Cleanup(s.workers.Wait)
	for range n {
		s.workers.Go(func() {
			for app := a.App("q"); ctx.Err() == nil; {
				for _, d := range app.Pull(1, 200*time.Millisecond) {
					s.mu.Lock()
					if s.started[d.Seq].IsZero() {
						s.started[d.Seq] = time.Now()
					}
					s.mu.Unlock()
					a.SettleOne(d, handle(d))
				}
			}
		})
	}
	return s
}

// finish waits until the given jobs have started, and stops the workers.
func (s *slots) finish(t *testing.T, seqs []uint64) {
	harness.Eventually(t, "all jobs have started", 5*time.Minute, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !slices.ContainsFunc(seqs, func(seq uint64) bool { return s.started[seq].IsZero() })
	})
	s.stop()
	s.workers.Wait()
}

func exponential(r *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// waitsBesideLongJobs keeps eight slots full with one tenant's jobs of 12 to 36 steps, which take a second each. It
// returns the 95th percentile of the waits of short urgent jobs, and of short jobs of quiet tenants.
func waitsBesideLongJobs(t *testing.T, steps string) (urgent, quiet time.Duration) {
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL,
		YAML: "queues: [{name: q, priority_levels: 2, default_priority: 1, fair_share: true, steps: " + steps + "}]\ncapsules: [{name: q, queues: [q], concurrency: 100, lease: 1h}]\n"})
	r := rand.New(rand.NewPCG(59, 1))
	for range 200 {
		a.Publish("q", fmt.Sprint(12+r.IntN(25)), api.HeaderKey, "long")
	}
	s := startSlots(a, 8, func(d api.Delivery) api.Settlement {
		total, _ := strconv.Atoi(string(d.Payload()))
		for i := len(strings.Fields(a.Steps(d))); i < total; i++ {
			time.Sleep(time.Second/2 + time.Duration(rand.NewPCG(d.Seq, uint64(i)).Uint64()%uint64(time.Second)))
			a.Step(d, fmt.Sprint(i), "0")
			if !d.GiveWayAt.IsZero() && time.Now().After(d.GiveWayAt) && i+1 < total && a.GivesWay(d) {
				return api.Settlement{Result: api.Snooze, Delay: "0s"}
			}
		}
		return api.Settlement{Result: api.Ack}
	})
	time.Sleep(5 * time.Second)
	var seqs []uint64
	var published []time.Time
	for i := range scaletest.Size(400) {
		time.Sleep(exponential(r, time.Second/2))
		published = append(published, time.Now())
		seqs = append(seqs, a.Publish("q", "0", api.HeaderKey, fmt.Sprint("quiet", i), api.HeaderPriority, fmt.Sprint(i%2)).Seq)
	}
	s.finish(t, seqs)
	var waits [2][]time.Duration
	for i, seq := range seqs {
		waits[i%2] = append(waits[i%2], s.started[seq].Sub(published[i]))
	}
	p95 := func(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)*95/100] }
	return p95(waits[0]), p95(waits[1])
}

func TestGivingWayShortensTheWaitBesideLongJobs(t *testing.T) {
	harness.BenchmarkOnly(t)
	var urgent, quiet [2]time.Duration
	var runs sync.WaitGroup
	for i, steps := range []string{"true", "{give_way: 2s}"} {
		runs.Go(func() { t.Run(steps, func(t *testing.T) { urgent[i], quiet[i] = waitsBesideLongJobs(t, steps) }) })
	}
	runs.Wait()
	scaletest.Report(t, "p95 waits without and with `give_way`: %.1f and %.2f s for urgent jobs, %.1f and %.2f s for quiet tenants",
		urgent[0].Seconds(), urgent[1].Seconds(), quiet[0].Seconds(), quiet[1].Seconds())
	harness.Equal(t, "giving way shortens both waits", urgent[1] < urgent[0] && quiet[1] < quiet[0], true)
}

// The workload has 200 tenants with weights from 1 to 10, two levels, 32 slots and a load of 90 %. Tenants publish in
// bursts of 20 jobs on average, and a tenth of the bursts is urgent. Job times are lognormal, with σ = 1.5. Each job is
// looked up at its publish, and counts if it then waits for at least half of the mean job time.
func TestMostEstimatesAreWithinAFactorOfTwo(t *testing.T) {
	harness.BenchmarkOnly(t)
	const workers, meanJob, meanBurst, sigma = 32, 500 * time.Millisecond, 20, 1.5
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL,
		YAML: "queues: [{name: q, priority_levels: 2, fair_share: true}]\ncapsules: [{name: q, queues: [q], concurrency: 100, lease: 1h}]\n"})
	s := startSlots(a, workers, func(d api.Delivery) api.Settlement {
		length, _ := time.ParseDuration(string(d.Payload()))
		time.Sleep(length)
		return api.Settlement{Result: api.Ack}
	})
	r := rand.New(rand.NewPCG(59, 2))
	var seqs []uint64
	asked := map[uint64][2]time.Time{} // when a job was published, and when it was expected to start
	for next := time.Now(); len(seqs) < scaletest.Size(15_000); {
		next = next.Add(exponential(r, meanBurst*meanJob*10/9/workers))
		time.Sleep(time.Until(next))
		tenant, level := r.IntN(200), min(r.IntN(10), 1)
		for range 1 + int(r.ExpFloat64()*(meanBurst-0.5)) {
			length := time.Duration(float64(meanJob) * math.Exp(sigma*r.NormFloat64()-sigma*sigma/2))
			seq := a.Publish("q", length.String(), api.HeaderKey, fmt.Sprint("t", tenant), api.HeaderWeight, fmt.Sprint(1+tenant%10), api.HeaderPriority, fmt.Sprint(level)).Seq
			seqs = append(seqs, seq)
			var job api.Job
			if a.AdminCall("GET", fmt.Sprint(harness.JobsPath, "/", seq), "", &job) == nil && !job.ExpectedAt.IsZero() {
				asked[seq] = [2]time.Time{job.EnqueuedAt, job.ExpectedAt}
			}
		}
	}
	s.finish(t, seqs)
	var factors []float64
	for seq, times := range asked {
		if predicted, waited := times[1].Sub(times[0]).Seconds(), s.started[seq].Sub(times[0]).Seconds(); waited >= meanJob.Seconds()/2 {
			factors = append(factors, max(predicted/waited, waited/predicted))
		}
	}
	slices.Sort(factors)
	within, _ := slices.BinarySearch(factors, 2)
	scaletest.Report(t, "%d %% of %d estimates within a factor of two; the median factor is %.1f, and the 90th percentile %.1f",
		100*within/len(factors), len(factors), factors[len(factors)/2], factors[len(factors)*9/10])
	harness.Equal(t, "most estimates are within a factor of two", 2*within > len(factors), true)
}
