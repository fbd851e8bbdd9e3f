//go:build long

package behaviour

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// pod is an agent with a worker of four slots. A good job takes 100 ms, and a failure 1 ms.
type pod struct {
	*harness.Agent
	sick           atomic.Bool
	attempts, acks atomic.Int64
}

// startPods starts a pod for each of the given settings of its capsule.
func startPods(t *testing.T, queue string, capsules ...string) []*pod {
	return startPodsWithSlots(t, 4, queue, capsules...)
}

func startPodsWithSlots(t *testing.T, slots int, queue string, capsules ...string) (pods []*pod) {
	server := harness.StartNATS(t)
	for i, capsule := range capsules {
		file := fmt.Sprintf("queues: [{name: q, %s}]\ncapsules: [{name: q, queues: [q], %s}]\n", queue, capsule)
		p := &pod{Agent: harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("pod", i), NATS: server.URL, YAML: file})}
		startWorker(t, p.Agent, slots, func(_ context.Context, m *client.Message) error {
			p.attempts.Add(1)
			if p.sick.Load() || m.Key == "bad" || m.Kind == "bad" {
				time.Sleep(time.Millisecond)
				return errors.New("failed")
			}
			time.Sleep(100 * time.Millisecond)
			if m.Kind == "long" {
				time.Sleep(5 * time.Second)
			}
			if m.Kind == "endless" {
				<-t.Context().Done()
			}
			p.acks.Add(1)
			return nil
		})
		pods = append(pods, p)
	}
	for _, p := range pods {
		harness.Eventually(t, "the pods see each other's workers", harness.Timeout, func() bool {
			return p.countPeers(func(peer api.Peer) bool { return peer.Demand }) == len(pods)-1
		})
	}
	return pods
}

// startWorker runs a Go worker on the capsule "q" until the test ends.
func startWorker(t *testing.T, a *harness.Agent, slots int, handler client.Handler) {
	var worker sync.WaitGroup
	worker.Go(func() {
		if err := harness.ClientOf(a.Socket).Work(t.Context(), "q", slots, handler, client.Logger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(worker.Wait)
}

func (p *pod) countPeers(match func(api.Peer) bool) int {
	var status api.AgentStatus
	harness.Equal(p.T, "reading the status", p.AdminCall("GET", "/v1/status", "", &status), nil)
	return len(slices.DeleteFunc(status.Peers, func(peer api.Peer) bool { return !match(peer) }))
}

func awaitAcks(t *testing.T, pods []*pod, n int64) {
	t.Helper()
	harness.Eventually(t, fmt.Sprint(n, " jobs succeed"), harness.Timeout, func() bool {
		var acks int64
		for _, p := range pods {
			acks += p.acks.Load()
		}
		return acks >= n
	})
}

func checkASickPod(t *testing.T, tenants int, capsule string) {
	pods := startPods(t, "fair_share: true, retry: {max_attempts: 3, backoff: [1s]}", "", "", capsule)
	sick, jobs := pods[2], harness.BatchJobs(800, "", harness.BatchJob{})
	for i := range jobs {
		jobs[i].Key = fmt.Sprint("t", i%tenants)
	}
	sick.sick.Store(true)
	pods[0].Batch("q", jobs...)
	awaitAcks(t, pods, 500)
	scaletest.Report(t, "%d attempts beside 500 of the other pods", sick.attempts.Load())
	if n := sick.attempts.Load(); n > 55 {
		t.Errorf("the sick pod took %d attempts beside 500 others, want under a tenth", n)
	}
	harness.Equal(t, "failing peers", pods[0].countPeers(func(peer api.Peer) bool { return peer.Failing && peer.Agent == "pod2" }), 1)
	harness.WantText(t, sick.Capsule("q").Queues[0].Why, "failing")
	sick.sick.Store(false)
	awaitAcks(t, pods, 800)
	if n := sick.acks.Load(); n < 60 && harness.IsVirtual() || sick.Capsule("q").Failing {
		t.Errorf("the healed pod ran %d of the last 300 jobs, and is %+v", n, sick.Capsule("q"))
	}
}

func TestASickPodTakesFewJobsAndRecovers(t *testing.T) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) { checkASickPod(t, 1, "") })
}

func TestASickPodLosesItsConsumerPriority(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) { checkASickPod(t, 800, "consumer_priority: 1") })
}

// Until a heartbeat tells them of each other, which takes up to 100 ms, the two pods can fail 800 attempts.
func TestTwoSickPodsDoNotExcuseEachOther(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		pods := startPods(t, "retry: {backoff: [1h]}", "", "", "")
		pods[1].sick.Store(true)
		pods[2].sick.Store(true)
		pods[0].BatchText("q", []byte(strings.Repeat(`{"data":"","kind":"long"}`+"\n", 2000)))
		awaitAcks(t, pods, 1)
		if n := pods[1].attempts.Load() + pods[2].attempts.Load(); n > 1000 {
			t.Errorf("the sick pods took %d attempts before the first job had succeeded", n)
		}
	})
}

func TestWhenAFailingPodKeepsItsSpeed(t *testing.T) {
	for name, capsules := range map[string][]string{"alone": {""}, "all fail": {"", ""}, "turned off": {"failing_after: 0", ""}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			pods := startPods(t, "retry: {backoff: [1h]}", capsules...)
			for i, p := range pods {
				p.sick.Store(i == 0 || name == "all fail")
			}
			pods[0].Batch("q", harness.BatchJobs(200, "", harness.BatchJob{})...)
			harness.Eventually(t, "all jobs have run", time.Second, func() bool { return pods[0].Queue("q").Waiting == 0 })
		})
	}
}

func TestBadJobsSlowNoHealthyPod(t *testing.T) {
	harness.Slow(t)
	const good = `{"data":"","key":"a","kind":"a"}` + "\n"
	for _, fair := range []bool{false, true} {
		for blamed, bad := range map[string]string{"tenant": `{"data":"","key":"bad","kind":"a"}`, "kind": `{"data":"","key":"a","kind":"bad"}`} {
			run := map[bool]int{false: 2, true: 30}[fair == (blamed == "kind")]
			var took []time.Duration
			for _, capsule := range []string{"failing_after: 0", ""} {
				harness.RunVirtually(t, fmt.Sprint(fair, " ", blamed, " ", capsule), func(t *testing.T) {
					pods := startPods(t, fmt.Sprint("retry: {backoff: [1h]}, fair_share: ", fair), capsule, capsule, capsule)
					began := time.Now()
					pods[0].BatchText("q", []byte(strings.Repeat(strings.Repeat(good, run)+strings.Repeat(bad+"\n", 12*run), 240/run)))
					awaitAcks(t, pods, 240)
					took = append(took, time.Since(began))
				})
			}
			t.Log(took)
			if len(took) == 2 && took[1]*9/10 > took[0] {
				t.Errorf("beside a bad %s, with fair_share %t, the good jobs took %v instead of %v", blamed, fair, took[1], took[0])
			}
		}
	}
}

func (p *pod) publishKind(kind string, n int) {
	p.BatchText("q", []byte(strings.Repeat(`{"data":"","kind":"`+kind+`"}`+"\n", n)))
}

func TestAHealedPodLooksPastLastAttempts(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		pods := startPods(t, "retry: {max_attempts: 2, backoff: [1s]}", "", "")
		sick := pods[1]
		sick.sick.Store(true)
		sick.publishKind("endless", 200)
		time.Sleep(5 * time.Second)
		sick.sick.Store(false)
		time.Sleep(3 * time.Second)
		harness.Equal(t, "the healed pod's jobs", sick.Capsule("q").InFlight, 4)
		harness.Equal(t, "dead letters", sick.Queue("q").Dead, 0)
	})
}

func TestBadJobsCostAPodNoConsumerPriority(t *testing.T) {
	for _, bad := range []int{22, 200} {
		harness.RunVirtually(t, fmt.Sprint(bad), func(t *testing.T) {
			pods := startPodsWithSlots(t, 30, "retry: {backoff: [1h]}", "concurrency: 30, consumer_priority: 1", "concurrency: 30")
			pods[0].publishKind("bad", bad)
			time.Sleep(2 * time.Second)
			harness.Equal(t, "a failing main pod", pods[0].Capsule("q").Failing, true)
			pods[0].publishKind("long", 30)
			awaitAcks(t, pods, 30)
			if n := pods[0].acks.Load(); n < 29 {
				t.Errorf("the main pod ran %d of 30 jobs", n)
			}
		})
	}
}

func TestAStandbyTakesLongJobsFromASickPod(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		pods := startPods(t, "retry: {backoff: [1h]}", "consumer_priority: 1", "")
		pods[0].sick.Store(true)
		pods[0].publishKind("endless", 200)
		time.Sleep(5 * time.Second)
		harness.Equal(t, "the standby's jobs", pods[1].Capsule("q").InFlight, 4)
		harness.Equal(t, "a failing main pod", pods[0].Capsule("q").Failing, true)
	})
}

func TestFailingEndsAfterFiveMinutesWithoutAFailure(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := startPods(t, "retry: {backoff: [1h]}", "")[0]
		p.publishKind("bad", 20)
		time.Sleep(5*time.Minute - time.Second)
		harness.Equal(t, "failing just before", p.Capsule("q").Failing, true)
		time.Sleep(2 * time.Second)
		harness.Equal(t, "failing just after", p.Capsule("q").Failing, false)
		p.publishKind("bad", 1)
		time.Sleep(time.Second)
		harness.Equal(t, "failing after one more failure", p.Capsule("q").Failing, false)
	})
}

func TestAnErrorCountsHoweverItsJobIsSettled(t *testing.T) {
	for _, c := range []struct {
		result api.Result
		cause  api.Cause
		state  api.JobState
	}{{api.Ack, api.CauseError, api.JobDone}, {api.Reject, api.CauseError, api.JobDead}, {api.Reject, "", api.JobDead}} {
		harness.RunVirtually(t, fmt.Sprint(c), func(t *testing.T) {
			a := harness.StartTracked(t, "history: 1h").Member
			for i := range 20 {
				a.Submit(fmt.Sprint(i), api.HeaderKind, "sms")
				a.RunNext(api.Settlement{Result: c.result, Cause: c.cause, Reason: "no database"})
			}
			harness.Equal(t, "a failing capsule", a.Capsule("q").Failing, c.cause != "")
			harness.Equal(t, "the kind's failure rate", a.Queue("q").Kinds[0].FailureRate, 1)
			harness.WantText(t, a.MustRun("job", "q", "--id", "1"), string(c.state), "no database")
		})
	}
}
