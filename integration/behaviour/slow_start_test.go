//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// hang publishes far more hanging jobs than there are slots.
func (f *hangingFleet) hang(queue, key string) {
	f.agent().Batch(queue, harness.BatchJobs(100, "", harness.BatchJob{Key: key})...)
}

func TestASecondSlowJobStopsNobody(t *testing.T) {
	for slots, hanging := range map[int][]int64{2: {1}, 3: {2}, 4: {2, 3}, 20: {10, 15, 18}} {
		harness.RunVirtually(t, fmt.Sprint(slots, " slots"), func(t *testing.T) {
			f := startHangingFleetWith(t, 1, starterQueue(t))
			a := f.agents[0]
			f.startWorker(a, slots)
			f.wantServed("at first", a, 0)
			for i, want := range hanging {
				f.hang("q", fmt.Sprint("busy", i))
				f.wantServed(fmt.Sprint("after burst ", i), a, want)
			}
			status := a.Queue("q")
			harness.Equal(t, "the reason", status.HeldBack[0].Because, api.HeldBySlowStart)
			harness.Equal(t, "the runnable jobs", int64(status.Runnable), int64(100*len(hanging))-f.workers.Hanging.Load())
			harness.Equal(t, "the warnings", fmt.Sprint(status.Warnings), "[]")
		})
	}
}

func TestAHangingTenantStopsNobodyWhenTheOnlyPodIsReplaced(t *testing.T) {
	for _, slots := range []int{2, 8} {
		harness.RunVirtually(t, fmt.Sprint(slots, " slots"), func(t *testing.T) {
			f, half := startHangingFleetWith(t, 2, starterQueue(t)), int64(slots/2)
			stop := f.startWorker(f.agents[0], slots)
			f.wantServed("at first", f.agents[0], 0)
			f.hang("q", "busy")
			for deploy := range 3 {
				old, next := deploy%2, 1-deploy%2
				f.wantServed("before the deploy", f.agents[old], half)
				stopNext := f.startWorker(f.agents[next], slots)
				f.wantServed("beside the new pod", f.agents[old], 2*half)
				stop()
				f.agents[old].Stop()
				f.wantServed("after the old pod has stopped", f.agents[next], half)
				stop, f.agents[old] = stopNext, harness.StartAgent(t, f.settings[old])
			}
		})
	}
}

func TestAHangingTenantStopsNobodyWhenTheWorkerOutlivesItsAgent(t *testing.T) {
	for _, slots := range []int{2, 8} {
		harness.RunVirtually(t, fmt.Sprint(slots, " slots"), func(t *testing.T) {
			f, half := startHangingFleetWith(t, 1, starterQueue(t)), int64(slots/2)
			a := f.agents[0]
			f.startWorker(a, slots)
			f.wantServed("at first", a, 0)
			f.hang("q", "busy")
			f.wantServed("after the burst", a, half)
			f.settings[0].Dir = a.Dir // the worker must find the socket again
			for range 3 {
				a.Kill()
				a = harness.StartAgent(t, f.settings[0])
				time.Sleep(time.Minute)
				f.wantServed("after the restart", a, half)
			}
		})
	}
}

// twoStarterQueues returns the queue from init under the names q and other.
func twoStarterQueues(t *testing.T) string {
	first, _, _ := strings.Cut(starterQueue(t), "capsules:")
	return first + strings.Replace(strings.TrimPrefix(first, "queues:"), "name: q", "name: other", 1)
}

func TestATenantThatHangsInBothQueuesOfAWorkerStopsNobody(t *testing.T) {
	for name, atOnce := range map[string]bool{"one after the other": false, "at once": true} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startHangingFleetWith(t, 1, twoStarterQueues(t))
			a := f.agents[0]
			a.Publish("other", "", api.HeaderKey, "quiet")
			a.Publish("q", "", api.HeaderKey, "quiet")
			f.hang("q", "busy")
			if atOnce {
				f.hang("other", "busy")
			}
			f.workers.Capsule = "queues:other,q"
			f.startWorker(a, 8)
			if !atOnce {
				f.wantServed("in one queue", a, 4)
				f.hang("other", "busy")
			}
			f.wantServed("in both queues", a, 6)
			says := a.Queue("other").HeldBack[0].Says
			harness.Equal(t, says, strings.Contains(says, "of 8 slots while other queues use"), true)
		})
	}
}

func TestTheStatusShowsWhatAWorkerWithTwoQueuesDoes(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleetWith(t, 1, twoStarterQueues(t))
		a := f.agents[0]
		harness.Equal(t, "without a worker", strings.HasPrefix(a.Capsule("q").Queues[0].Why, "no app asks"), true)
		f.workers.Capsule = "queues:other,q"
		f.startWorker(a, 2)
		f.wantServed("at first", a, 0)
		for _, name := range []string{"q", "other", f.workers.Capsule} {
			harness.Equal(t, "why "+name+" is not served", a.Capsule(name).Queues[0].Why, "")
		}
		capsule := a.Capsule(f.workers.Capsule)
		harness.Equal(t, "the order", capsule.Order, "turns")
		harness.Equal(t, "the slots", capsule.Slots, 2)
	})
}

func TestWhileNATSIsAwayTheStatusSaysSoFirst(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleetWith(t, 1, starterQueue(t))
		a := f.agents[0]
		f.publishQuiet()
		f.publishBusy(1, "")
		a.App("q").Hold(1)
		harness.Eventually(t, "the status names the worker without slots", harness.Timeout, func() bool { return a.HasWarning("slots is unknown") })
		f.server.Restart(func() {
			for range 15 {
				time.Sleep(4 * time.Second)
				var status api.AgentStatus
				a.Get("/v1/status", &status)
				if len(status.Warnings) == 0 || !strings.Contains(status.Warnings[0], "NATS cannot be reached") || a.HasWarning("slots is unknown") {
					t.Fatalf("the warnings are %q", status.Warnings)
				}
			}
		})
	})
}
