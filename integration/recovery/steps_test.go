//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// holdWithStep publishes a job to the queue "q", takes it, and stores a step whose value is the job's id.
func holdWithStep(a *harness.Agent, id string) api.Delivery {
	a.T.Helper()
	a.Submit(id)
	d := a.App("q").Hold(1)[0]
	a.Step(d, "a", fmt.Sprintf("%q", id))
	return d
}

// The server is killed before it has written its index, so it finds the messages by reading its files.
func TestDeletedStepsStayDeletedThroughACrashOfNATS(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, steps: true}]\n"})
		first, acked, last := holdWithStep(a, "first"), holdWithStep(a, "acked"), holdWithStep(a, "last")
		a.SettleOne(acked, api.Settlement{Result: api.Ack})
		server.AwaitStored(harness.StepStream, 2)
		server.Kill()
		a.Signal(syscall.SIGSTOP) // so that no sweep hides a step that has come back
		server.Start()
		harness.Equal(t, "stored steps", server.StoredIn(harness.StepStream), 2)
		a.Signal(syscall.SIGCONT)
		harness.Eventually(t, "the agent has reconnected", harness.Timeout, func() bool { _, _, refusal := a.TryStep(first, "a", "0"); return refusal == nil })
		harness.Equal(t, "the other jobs' steps", a.Steps(first)+" "+a.Steps(last), `a="first" a="last"`)
	})
}

func TestARestoreBringsStepsBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, steps: true, ack_wait: 1s}]\n"}
	a := harness.StartAgent(t, s)
	dead, retried := holdWithStep(a, "dead"), holdWithStep(a, "retried")
	holdWithStep(a, "running")
	a.Settle(api.Settlement{Token: dead.Token, Result: api.Reject}, api.Settlement{Token: retried.Token, Result: api.Reject})
	a.MustRun("dead", "retry", "q", fmt.Sprint(retried.Seq))
	dir := backupOf(a)
	a.Kill()
	s.NATS = startEmptyServer(server).URL
	restoreWith(t, s, dir)
	a = harness.StartAgent(t, s)
	a.AwaitDead("q", 1)
	a.MustRun("dead", "retry", "q", fmt.Sprint(dead.Seq))
	for _, d := range a.App("q").Hold(3) {
		harness.Equal(t, "the steps", a.Steps(d), fmt.Sprintf("a=%q", d.ID))
	}
}

// Two agents write different values for the same steps, while the server that leads the stream is killed.
func TestEachStepHasOneValueOnACluster(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const steps = 60
	cluster := harness.StartCluster(t)
	var agents [2]*harness.Agent
	for i := range agents {
		agents[i] = harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent", i), NATS: cluster.URL,
			YAML: "queues: [{name: q, steps: true, ack_wait: 5m, storage: {replicas: 3}}]\ncapsules: [{name: q, queues: [q], lease: 1h}]\n"})
	}
	harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return agents[1].AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	d, want := holdWithStep(agents[0], "x"), `a="x"`
	for n := range steps {
		var writers sync.WaitGroup
		var values [2]string
		for i, a := range agents {
			writers.Go(func() {
				for end := time.Now().Add(2 * harness.Timeout); values[i] == "" && time.Now().Before(end); {
					var status int
					if status, values[i], _ = a.TryStep(d, fmt.Sprint(n), fmt.Sprint(i)); values[i] == "" && status < http.StatusServiceUnavailable {
						t.Errorf("step %d was answered with %d", n, status)
						return
					}
				}
			})
		}
		if n == steps/2 {
			cluster.Leader(harness.StepStream).Kill()
		}
		if writers.Wait(); values[0] != values[1] || values[0] == "" {
			t.Fatalf("step %d has the values %q", n, values)
		}
		want += fmt.Sprintf(" %d=%s", n, values[0])
	}
	harness.Equal(t, "the steps", agents[0].Steps(d), want)
}

// Each sync takes 7 ms and each round trip 10 ms, so the writes of the jobs overlap.
func TestStepsAreStoredAndDeletedOnASlowDiskAndNetwork(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const jobs = 16
	server := harness.StartSlowDisk(t)
	network := server.Link(t)
	network.Set(harness.LinkState{Delay: 5 * time.Millisecond})
	a := harness.StartAgent(t, harness.Settings{NATS: network.URL,
		YAML: "queues: [{name: q, steps: true, ack_wait: 5m, retry: {backoff: [0s]}}]\ncapsules: [{name: q, queues: [q], concurrency: 100, lease: 1h}]\n"})
	for n := range jobs {
		a.Publish("q", fmt.Sprint(n))
	}
	var handlers sync.WaitGroup
	for _, d := range a.App("q").Hold(jobs) {
		handlers.Go(func() {
			for _, name := range []string{"a", "b"} {
				if _, _, refusal := a.TryStep(d, name, string(d.Payload())); refusal != nil {
					t.Errorf("step %s of job %s: %v", name, d.Payload(), refusal)
				}
			}
			a.SettleOne(d, api.Settlement{Result: api.Nack})
		})
	}
	handlers.Wait()
	for _, d := range a.App("q").Hold(jobs) {
		harness.Equal(t, "the steps of a retried job", a.Steps(d), fmt.Sprintf("a=%s b=%[1]s", d.Payload()))
		a.SettleOne(d, api.Settlement{Result: api.Ack})
	}
	server.AwaitStored(harness.StepStream, 0)
}
