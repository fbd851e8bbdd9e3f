//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestNoLockIsIgnoredDuringARollingUpgrade(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithErasures)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	run := func(id, binary string) *harness.Agent { // the timeout makes the journal require isolation, which the older release knows
		return harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, timeout: 1h}]\ncapsules: [{name: q, queues: [q], lease: 1h}]\n"})
	}
	leads := func(a *harness.Agent, id string) {
		harness.Eventually(t, id+" leads", harness.Timeout, func() bool {
			var status api.QueueStatus
			return a.AdminCall("GET", "/v1/queues/q", "", &status) == nil && status.Leader == id
		})
	}
	old := run("old", binary)
	leads(old, "old")
	a := run("new", "")
	refused := func(when string) {
		_, refusal := a.TryPublish("q", "x", api.HeaderLock, "doc")
		if refusal == nil || refusal.Code.HTTPStatus() != http.StatusServiceUnavailable {
			t.Fatalf("%s: %v", when, refusal)
		}
		harness.WantText(t, refusal.Message, "Upgrade all agents")
	}
	refused("while the older agent leads")
	old.Stop()
	leads(a, "new")
	old = run("old", binary)
	old.Publish("q", "x") // a pull is answered by the leader, which has had the agent's first beat by then
	old.RunNext(api.Settlement{Result: api.Ack})
	refused("while the older agent may lead")
	old.Stop()
	harness.Eventually(t, "locks are accepted", harness.Timeout, func() bool { _, refusal := a.TryPublish("q", "first", api.HeaderLock, "doc"); return refusal == nil })
	a.Publish("q", "second", api.HeaderLock, "doc")
	holder := a.App("q").Hold(1)[0]

	a.Stop() // it gives the job back, which keeps the lock
	old = harness.Launch(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, timeout: 1h}]\n"})
	harness.Eventually(t, "the older agent refuses to lead", harness.Timeout, func() bool { return strings.Contains(old.Stderr.String(), `requires the feature \"locks\"`) })
	old.Kill()
	a = run("new", "")
	again := a.App("q").Hold(1)[0]
	harness.Equal(t, "the holder runs again", again.Seq, holder.Seq)
	a.App("q").WantEmpty()
	a.SettleOne(again, api.Settlement{Result: api.Ack})
	a.RunNext(api.Settlement{Result: api.Ack})
	a.Stop()
	leads(run("old", binary), "old") // nothing needs locks any more
}

// The clients rely on this: they send a lock without asking for the agent's version.
func TestAnOlderAgentRefusesALock(t *testing.T) {
	old := harness.ReleasedAgent(t, harness.WithErasures)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]", Binary: old})
	c := client.New(a.Socket)
	defer c.Close()
	_, err := c.Publish(t.Context(), "q", client.Message{Lock: "doc-17"})
	harness.WantText(t, fmt.Sprint(err), "fairlead-lock", "unknown")
	err = c.PublishBatch(t.Context(), "q", strings.NewReader(`{"data":"x","lock":"doc-17"}`), func(line client.BatchLine) error {
		harness.WantText(t, fmt.Sprint(line.Result.Error), "lock", "unknown")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "jobs stored", a.Queue("q").Waiting, 0)
}
