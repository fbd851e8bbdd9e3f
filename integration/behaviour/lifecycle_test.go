//go:build long

package behaviour

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestSIGTERMDrains(t *testing.T) {
	harness.Parallel(t)
	s := harness.Settings{Dir: harness.TempDir(t), YAML: harness.ThreeLevels}
	a := harness.StartAgent(t, s)
	a.Batch("jobs", harness.BatchJobs(3, "m", harness.BatchJob{})...)
	session, app := a.Session(), a.App("main")
	app.Query = "&session=" + session.ID
	held := app.Hold(2)
	a.Signal(harness.SIGTERM)
	select {
	case e := <-session.Events:
		harness.Equal(t, "event", e.Event, "draining")
	case <-time.After(harness.Timeout):
		t.Fatal("the session is not told that the agent drains")
	}
	other := a.App("main")
	if got := other.Pull(1, 5*time.Minute); len(got) > 0 { // longer than the drain, which goes on
		t.Errorf("a draining agent gave out %q", harness.Payloads(got))
	}
	harness.Equal(t, "state", other.State, api.StateDraining)
	a.Publish("jobs", "while draining")
	harness.Equal(t, "ack while draining", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	if !a.Running() {
		t.Fatal("the agent ended before its last delivery was settled")
	}
	harness.Equal(t, "last ack", a.SettleOne(held[1], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "exit code", a.Wait(harness.Timeout), 0)
	for _, socket := range []string{a.Socket, a.Admin} {
		if _, err := os.Lstat(socket); !os.IsNotExist(err) {
			t.Errorf("%s is still there", socket)
		}
	}
	a = harness.StartAgent(t, s)
	app = a.App("main")
	harness.Equal(t, "next", string(app.Take(1, 1)[0].Payload()), "m2")
	harness.Equal(t, "next", string(app.Take(1, 1)[0].Payload()), "while draining")
	app.WantEmpty()
}

// When drain_timeout has passed and apps still hold messages, the agent is not drained, and the command says so.
func TestADrainThatGivesUpIsNoSuccess(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "agent: {drain_timeout: 0s}\n" + harness.ThreeLevels})
	a.Batch("jobs", harness.BatchJobs(2, "m", harness.BatchJob{})...)
	held := a.App("main").Hold(2)
	if _, said, code := harness.Command(t, a, "drain"); code != 1 || !strings.Contains(said, "2 jobs still running") {
		t.Errorf("exit code %d, %q", code, said)
	}
	for _, d := range held {
		harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	harness.Equal(t, "when all is settled", a.MustRun("drain"), "drained\n")
}

// While NATS is away, publishers are told, and pulls wait with the settlements in their body: here the slot of the next message depends
// on them. When it is back, everything goes on alone.
func TestTheBrokerGoesAndComesBack(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: jobs}]\ncapsules: [{name: main, queues: [jobs], concurrency: 1}]\n"})
	a.Batch("jobs", harness.BatchJobs(3, "m", harness.BatchJob{})...)
	app := a.App("main")
	app.Ack(app.Pull(1, harness.Timeout)...)
	server.Kill()
	harness.Eventually(t, "the agent notices", harness.Timeout, func() bool {
		var s api.AgentStatus
		a.Get("/v1/status", &s)
		return !s.Broker.Connected
	})
	if _, refused := a.TryPublish("jobs", "lost?"); refused == nil || refused.Code != api.CodeBroker && refused.Code != api.CodeOutcomeUnknown {
		t.Errorf("publish without a broker: %v, want %s", refused, api.CodeBroker)
	}
	next := make(chan []api.Delivery, 1)
	go func() {
		all, _ := app.TryPull(1, harness.Timeout)
		next <- all
	}()
	harness.Eventually(t, "the pull waits", harness.Timeout, func() bool { return a.Capsule("main").Pulls == 1 })
	server.Start()
	got := <-next
	harness.Equal(t, "next", strings.Join(harness.Payloads(got), " "), "m1")
	harness.Equal(t, "settlements that failed", fmt.Sprint(app.Failed), "[]")
	app.Ack(got...)
	a.Publish("jobs", "after")
	harness.Equal(t, "the rest", strings.Join(harness.Payloads(app.Take(2, 1)), " "), "m2 after")
	app.WantEmpty()
}
