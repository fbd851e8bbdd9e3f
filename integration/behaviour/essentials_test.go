package behaviour

// Only this file and main_test.go lack the build tag "long". So these tests are what a plain go test ./... proves about scheduling
// with the real binary, and they can use no helper from the other files.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const oneCapsuleOfJobs = "\ncapsules: [{name: main, queues: [jobs], concurrency: 10}]\n"

func TestTheBinaryDeliversHigherLevelsFirst(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs, priority_levels: [high, normal, low]}]" + oneCapsuleOfJobs})
	for i, level := range []string{"low", "normal", "high", "low", "high", "normal"} {
		a.Publish("jobs", fmt.Sprint(level, i), api.HeaderPriority, level)
	}
	got := harness.Payloads(a.App("main").Take(6, 1))
	harness.Equal(t, "the order", strings.Join(got, " "), "high2 high4 normal1 normal5 low0 low3")
}

func TestTheBinarySharesByWeight(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs, fair_share: {weights: {acme: 3}}}]" + oneCapsuleOfJobs})
	n := longtest.Size(40, 400)
	for _, key := range []string{"globex", "acme"} {
		a.Batch("jobs", harness.BatchJobs(n, key, harness.BatchJob{Key: key})...)
	}
	got := harness.CountByKey(a.App("main").Take(n, 1))
	if want := n * 3 / 4; got["acme"] < want-1 || got["acme"] > want+1 {
		t.Errorf("the first %d jobs are shared as %v, want %d for acme", n, got, want)
	}
}

func TestTheBinaryRefusesJobsWhileAQueueIsFull(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs, limits: {max_messages: 2}}]" + oneCapsuleOfJobs})
	a.Publish("jobs", "first")
	a.Publish("jobs", "second")
	if _, refused := a.TryPublish("jobs", "refused"); refused == nil || refused.Code != api.CodeQueueFull {
		t.Fatalf("a third job: got %+v, want queue_full", refused)
	}
	app := a.App("main")
	harness.Equal(t, "the stored jobs", strings.Join(harness.Payloads(app.Take(2, 1)), " "), "first second")
	harness.Eventually(t, "finished jobs make room", harness.Timeout, func() bool {
		_, refused := a.TryPublish("jobs", "third")
		return refused == nil
	})
	harness.Equal(t, "the next job", harness.Payloads(app.Take(1, 1))[0], "third")
}

func TestTheBinaryUsesAStandbyOnceThePrimaryHasGone(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	start := func(id string, priority int) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, YAML: fmt.Sprintf(
			"queues: [{name: jobs}]\ncapsules: [{name: main, queues: [jobs], concurrency: 10, consumer_priority: %d}]", priority)})
	}
	primary, standby := start("primary", 10), start("standby", 1)
	handledBy := make(chan *harness.Agent, 1)
	for _, a := range []*harness.Agent{standby, primary} {
		go func() {
			app := a.App("main")
			for t.Context().Err() == nil {
				jobs, err := app.TryPull(1, time.Second)
				if err != nil || app.State == api.StateDraining && len(jobs) == 0 {
					return
				}
				app.Ack(jobs...)
				if len(jobs) > 0 {
					handledBy <- a
				}
			}
		}()
	}
	// standbysShare publishes n jobs, each after a worker has the previous one, and returns how many the standby got.
	standbysShare := func(n int) (share int) {
		for range n {
			standby.Publish("jobs", "job")
			select {
			case a := <-handledBy:
				if a == standby {
					share++
				}
			case <-time.After(harness.Timeout):
				t.Fatal("no worker got the job")
			}
		}
		return share
	}
	standby.AwaitIdleReason("backs off", "agent primary")
	began := time.Now()
	// A standby checks for jobs every 750 ms, and each check can bring it one.
	if got, checks := standbysShare(40), int(time.Since(began)/(750*time.Millisecond))+2; got > checks {
		t.Errorf("the standby got %d of 40 jobs in %d checks, although the primary was free", got, checks)
	}
	primary.Stop()
	harness.Equal(t, "the standby's jobs without a primary", standbysShare(3), 3)
}

func TestTheBinaryHasOneActiveConsumer(t *testing.T) {
	harness.Parallel(t)
	pool := harness.StartPool(t, harness.StartNATS(t), 2, "queues: [{name: jobs, single_active_consumer: true}]"+oneCapsuleOfJobs)
	active, other := pool.At(0), pool.At(1)
	active.Batch("jobs", harness.BatchJobs(2, "job", harness.BatchJob{})...)
	running := active.App("main").Hold(1)[0]
	harness.Equal(t, "the first job", string(running.Payload()), "job0")

	waiting := other.App("main")
	harness.Equal(t, "jobs of a second consumer", len(waiting.Pull(1, time.Second)), 0)
	harness.Eventually(t, "one agent holds the lease, and the other stands by", harness.Timeout, func() bool {
		return active.CapsuleQueue().Lease == "holder" && other.CapsuleQueue().Lease == "standby"
	})
	harness.Equal(t, "the ack", active.SettleOne(running, api.Settlement{Result: api.Ack}), api.StatusOK)
	active.Stop()
	harness.Equal(t, "the successor's job", harness.Payloads(waiting.Take(1, 1))[0], "job1")
}

func TestAKilledBinaryKeepsItsJobsAndItsAcks(t *testing.T) {
	harness.Parallel(t)
	settings := harness.Settings{ID: "killed", Dir: harness.TempDir(t), YAML: `
coordination: {heartbeat_interval: 200ms, stale_after: 1s, lease_ttl: 2s}
queues: [{name: jobs, ack_wait: 2s, retry: {backoff: [10ms]}}]
capsules: [{name: main, queues: [jobs], concurrency: 10, lease: 2s}]
`}
	a := harness.StartAgent(t, settings)
	for _, payload := range []string{"done", "running", "waiting"} {
		a.Publish("jobs", payload)
	}
	app := a.App("main")
	harness.Equal(t, "the finished job", harness.Payloads(app.Take(1, 1))[0], "done")
	harness.Equal(t, "the running job", harness.Payloads(app.Hold(1))[0], "running")
	a.Kill()

	app = harness.StartAgent(t, settings).App("main")
	got := harness.Payloads(app.Take(2, 1))
	slices.Sort(got)
	harness.Equal(t, "the jobs after the restart", strings.Join(got, " "), "running waiting")
	app.WantEmpty()
}
