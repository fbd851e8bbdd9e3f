//go:build long

package behaviour

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func keptSlotsFile(slowStart bool, queues string) string {
	return fmt.Sprintf(`
queues: [{name: q, fair_share: {spare_slots: true, slow_start: %t}}, {name: other}]
capsules: [{name: q, queues: [%s], concurrency: 100}]
`, slowStart, queues)
}

func TestAWorkerWithoutSlotsLeavesTheDeclaredSlotsProtected(t *testing.T) {
	for _, c := range []struct {
		slowStart bool
		agent     int // of the worker without slots; the other worker is at agent 0
		hanging   int64
	}{{false, 0, 7}, {false, 1, 7}, {true, 0, 4}, {true, 1, 4}} {
		harness.RunVirtually(t, fmt.Sprintf("%+v", c), func(t *testing.T) {
			f := startHangingFleetWith(t, 2, keptSlotsFile(c.slowStart, "q"))
			a := f.agents[0]
			f.startWorker(a, 8)
			f.wantServed("at first", a, 0)
			f.publishBusy(100, "")
			f.wantServed("after the burst", a, c.hanging)
			f.agents[c.agent].App("q").Hold(2)
			f.wantServed("beside the worker without slots", a, c.hanging)
			harness.Equal(t, "the status says that the rules are off", a.HasWarning("has no effect"), false)
		})
	}
}

func TestAWorkerWithoutSlotsGetsAHeldTenantsJobAtOnce(t *testing.T) {
	for _, queues := range []string{"q", "other, q"} { // only a capsule with one queue waits at the leader
		for agent := range 2 {
			harness.RunVirtually(t, fmt.Sprint(queues, " at ", agent), func(t *testing.T) {
				f := startHangingFleetWith(t, 2, keptSlotsFile(true, queues))
				f.startWorker(f.agents[0], 8)
				f.wantServed("at first", f.agents[0], 0)
				f.publishBusy(4, "")
				f.wantServed("after the burst", f.agents[0], 4)
				for i := range 20 {
					var got []api.Delivery
					var pull sync.WaitGroup
					pull.Go(func() { got = f.agents[agent].App("q").Pull(1, time.Minute) })
					time.Sleep(time.Duration(100+37*i) * time.Millisecond)
					began := time.Now()
					f.publishBusy(1, "")
					pull.Wait()
					if waited := time.Since(began); len(got) != 1 || waited > 10*time.Millisecond {
						t.Fatalf("pull %d got %d jobs after %v", i, len(got), waited)
					}
					f.agents[agent].SettleOne(got[0], api.Settlement{Result: api.Reject})
				}
				harness.Equal(t, "the jobs that hang in declared slots", f.workers.Hanging.Load(), 4)
			})
		}
	}
}

func TestBusyWorkersWithoutSlotsDoNotStarveADeclaredOne(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleetWith(t, 1, keptSlotsFile(true, "q"))
		a := f.agents[0]
		f.workers.QuietTime = 10 * time.Millisecond
		a.Batch("q", harness.BatchJobs(1200, "", harness.BatchJob{Key: "quick"})...)
		var undeclared atomic.Int64
		var threads sync.WaitGroup
		f.startWorker(a, 4)
		for range 8 {
			threads.Go(func() {
				for jobs := a.App("q").Pull(1, time.Second); len(jobs) > 0; jobs = a.App("q").Pull(1, time.Second) {
					time.Sleep(f.workers.QuietTime)
					a.SettleOne(jobs[0], api.Settlement{Result: api.Ack})
					undeclared.Add(1)
				}
			})
		}
		threads.Wait()
		if declared := f.workers.QuietRuns.Load(); declared < 350 || declared > 450 || declared+undeclared.Load() != 1200 {
			t.Errorf("4 declared slots ran %d jobs, and 8 threads %d", declared, undeclared.Load())
		}
	})
}

func TestAFleetThatDeclaresNoSlotsIsWarned(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleetWith(t, 1, keptSlotsFile(true, "q"))
		f.publishQuiet()
		f.publishBusy(20, "")
		f.agents[0].App("q").Hold(quietTries + 20)
		time.Sleep(2 * time.Second)
		harness.Equal(t, "the status says why", f.agents[0].HasWarning("spare_slots has no effect", api.HeaderSlots), true)
	})
}
