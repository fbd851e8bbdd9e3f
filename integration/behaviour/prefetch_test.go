//go:build long

package behaviour

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// prefetchFleet is one agent whose writes take 7 ms, and Go workers whose jobs take about 10 ms.
type prefetchFleet struct {
	*harness.Agent
	hangs    atomic.Bool // the jobs of the tenant "busy" last until their worker stops
	finished atomic.Int64

	mu       sync.Mutex
	starts   map[uint64]time.Time
	repeated int // the starts that were not a job's first, or had a snooze or a second attempt behind them
}

func startPrefetchFleet(t *testing.T, settings, capsules string) *prefetchFleet {
	link := harness.StartNATS(t).Link(t)
	yaml := "defaults: {preset: recommended, storage: {size: 256MiB}}\nqueues: [{name: q, " + settings + "}]\n" + capsules
	a := harness.StartAgent(t, harness.Settings{NATS: link.URL, YAML: yaml})
	link.Change(harness.LinkState{Delay: 3500 * time.Microsecond})
	return &prefetchFleet{Agent: a, starts: map[uint64]time.Time{}}
}

func (f *prefetchFleet) flood(jobs int, fields string) {
	f.BatchText("q", []byte(strings.Repeat(`{"data":"x","key":"busy"`+fields+"}\n", jobs)))
}

func (f *prefetchFleet) work(workers, handlers int, options ...client.Option) (stop func()) {
	ctx, cancel := context.WithCancel(f.T.Context())
	handler := func(_ context.Context, m *client.Message) error {
		f.mu.Lock()
		if _, again := f.starts[m.Seq]; again || m.Attempt > 1 || m.Snoozes > 0 {
			f.repeated++
		}
		f.starts[m.Seq] = time.Now()
		f.mu.Unlock()
		if time.Sleep(time.Duration(5+m.Seq%11) * time.Millisecond); m.Key == "busy" && f.hangs.Load() {
			<-ctx.Done()
		}
		f.finished.Add(1)
		return nil
	}
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			c := harness.ClientOf(f.Socket)
			defer c.Close()
			if err := c.Work(ctx, "q", handlers, handler, append(options, client.Logger(slog.New(slog.DiscardHandler)))...); err != nil {
				f.T.Error(err)
			}
		})
	}
	stop = func() { cancel(); all.Wait() }
	f.T.Cleanup(stop)
	return stop
}

// waitOf publishes a job of the tenant "quiet", and returns how long it has waited for a handler.
func (f *prefetchFleet) waitOf(priority string) time.Duration {
	began := time.Now()
	seq := f.Publish("q", "x", api.HeaderKey, "quiet", api.HeaderPriority, priority).Seq
	time.Sleep(2 * time.Second)
	f.mu.Lock()
	defer f.mu.Unlock()
	if at, ok := f.starts[seq]; ok {
		return at.Sub(began)
	}
	return time.Hour
}

func TestPrefetchGivesABusyTenantMoreWork(t *testing.T) {
	var finished [2]int64
	t.Cleanup(func() {
		if 10*finished[1] < 18*finished[0] {
			t.Errorf("%d jobs a second with prefetch, and %d without: want 1.8 times as many", finished[1], finished[0])
		}
	})
	for i, each := range []int{0, 3} {
		harness.RunVirtually(t, fmt.Sprint("prefetch ", each), func(t *testing.T) {
			f := startPrefetchFleet(t, "", "")
			f.Publish("q", "x", api.HeaderKey, "quiet")
			f.flood(5000, "")
			f.work(4, 8, client.Prefetch(each))
			time.Sleep(500 * time.Millisecond)
			before := f.finished.Load()
			time.Sleep(time.Second)
			finished[i] = f.finished.Load() - before
		})
	}
}

func TestAWorkerWithWaitingJobsPullsInBatches(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startPrefetchFleet(t, "", "")
		f.flood(1500, "")
		f.work(1, 8, client.Prefetch(3))
		time.Sleep(500 * time.Millisecond)
		jobs, takes := f.finished.Load(), f.Capsule("q").Takes
		time.Sleep(time.Second)
		if jobs, takes = f.finished.Load()-jobs, f.Capsule("q").Takes-takes; jobs < 700 || jobs < 6*int64(takes) {
			t.Errorf("%d jobs in %d takes, want 700 jobs or more, and six for each take", jobs, takes)
		}
	})
}

func TestAQuietJobStartsWhenPrefetchedJobsBeginToHang(t *testing.T) {
	for _, priority := range []string{"medium", "high"} {
		harness.RunVirtually(t, priority, func(t *testing.T) {
			f := startPrefetchFleet(t, "", "")
			f.Publish("q", "x", api.HeaderKey, "quiet")
			f.flood(2500, "")
			stop := f.work(4, 8, client.Prefetch(3))
			time.Sleep(500 * time.Millisecond)
			if running := f.Queue("q").InFlight; running <= 32 {
				t.Fatalf("%d jobs are in flight, so none is prefetched", running)
			}
			f.hangs.Store(true)
			time.Sleep(30 * time.Millisecond)
			if wait := f.waitOf(priority); wait > 300*time.Millisecond {
				t.Errorf("the quiet tenant's job has waited %v", wait)
			}
			if running := f.Queue("q").InFlight; running >= 32 {
				t.Errorf("%d jobs are in flight, although the busy tenant must leave a handler", running)
			}
			stop()
			f.hangs.Store(false)
			f.work(4, 8, client.Prefetch(3))
			harness.Eventually(t, "all jobs have finished", harness.Timeout, func() bool { return f.finished.Load() == 2502 })
			harness.Equal(t, "the jobs whose return has cost something", f.repeated, 0)
		})
	}
}

func TestPrefetchKeepsTheTenantsWeights(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startPrefetchFleet(t, "fair_share: {weights: {busy: 3}}", "")
		f.flood(2000, "")
		f.Batch("q", harness.BatchJobs(2000, "x", harness.BatchJob{Key: "light"})...)
		f.work(1, 8, client.Prefetch(3))
		time.Sleep(2 * time.Second)
		started := map[string]float64{}
		for _, k := range f.Queue("q").Keys {
			started[k.Key] = 2000 - float64(k.Waiting)
		}
		if ratio := started["busy"] / started["light"]; !(ratio > 2.5 && ratio < 3.5) {
			t.Errorf("the started jobs are %v, want three to one", started)
		}
	})
}

func TestALimitOfJobsCountsNoneThatWasGivenBack(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startPrefetchFleet(t, "", "")
		f.flood(1000, "")
		f.work(1, 8, client.Prefetch(3), client.Limit(500))
		time.Sleep(5 * time.Second)
		status := f.Queue("q")
		harness.Equal(t, "finished, waiting and running jobs", fmt.Sprint(f.finished.Load(), status.Waiting, status.InFlight), "500 500 0")
	})
}

func TestAWorkerLearnsWhyItMayNotPrefetch(t *testing.T) {
	for _, c := range []struct {
		settings, capsules, says string
		handlers                 int
	}{
		{settings: "limits: {in_flight: 100}", says: "limits the running jobs"},
		{settings: "plans: {default: {in_flight: 100}}", says: "limits the running jobs"},
		{settings: "limits: {rate: 5000/s}", says: "a rate or a budget"},
		{settings: "plans: {gold: {cost_rate: 5000/s}}", says: "a rate or a budget"},
		{settings: "ordered_keys: true", says: "ordered_keys"},
		{settings: "single_active_consumer: true", says: "single active consumer"},
		{settings: "retry: {max_attempts: 2}", says: "fewer than three attempts"},
		{capsules: "capsules: [{name: q, queues: [q], concurrency: 100}]", says: "a fixed concurrency"},
		{handlers: 3, says: "fewer than four handlers"},
	} {
		harness.RunVirtually(t, c.settings+c.says, func(t *testing.T) {
			f, handlers := startPrefetchFleet(t, c.settings, c.capsules), 8
			if c.handlers > 0 {
				handlers = c.handlers
			}
			f.Publish("q", "x", api.HeaderKey, "quiet")
			f.flood(500, "")
			f.work(1, handlers, client.Prefetch(3))
			time.Sleep(500 * time.Millisecond)
			harness.WantText(t, f.MustRun("workers", "-o", "table"), c.says)
			harness.WantText(t, f.MustRun("workers", "-o", "json"), fmt.Sprintf(`"slots": %d,`, handlers))
		})
	}
}

func TestJobsWithLocksAreNotPrefetched(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startPrefetchFleet(t, "", "")
		f.flood(1500, `,"lock":"shared","lock_limit":100`)
		f.work(1, 8, client.Prefetch(3))
		for range 10 {
			time.Sleep(150 * time.Millisecond)
			harness.WantText(t, f.MustRun("workers", "-o", "json"), `"slots": 8,`)
		}
	})
}
