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
)

// pod is an agent with a worker of four slots. A good job takes 100 ms, and a failure 1 ms.
type pod struct {
	*harness.Agent
	sick           atomic.Bool
	attempts, acks atomic.Int64
}

// startPods starts a pod for each of the given settings of its capsule.
func startPods(t *testing.T, queue string, capsules ...string) (pods []*pod) {
	server := harness.StartNATS(t)
	for i, capsule := range capsules {
		file := fmt.Sprintf("queues: [{name: q, %s}]\ncapsules: [{name: q, queues: [q], %s}]\n", queue, capsule)
		p := &pod{Agent: harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("pod", i), NATS: server.URL, YAML: file})}
		startWorker(t, p.Agent, 4, func(_ context.Context, m *client.Message) error {
			p.attempts.Add(1)
			if p.sick.Load() || m.Key == "bad" || m.Kind == "bad" {
				time.Sleep(time.Millisecond)
				return errors.New("failed")
			}
			time.Sleep(100 * time.Millisecond)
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
			if len(took) == 2 && took[1]*9/10 > took[0] {
				t.Errorf("beside a bad %s, with fair_share %t, the good jobs took %v instead of %v", blamed, fair, took[1], took[0])
			}
		}
	}
}
