//go:build long

package upgrade

import (
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The older agent's file cannot have subscribe. It leads first, comes back after the upgrade, and leads again.
func TestNoEventIsLostDuringARollingUpgrade(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithErasures)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	runOld := func() *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q}]\n"})
	}
	runNew := func() *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 1, subscribe: [a]}]\n"})
	}
	leads := func(a *harness.Agent, id string) {
		harness.Eventually(t, id+" leads", harness.Timeout, func() bool {
			var status api.QueueStatus
			return a.AdminCall(http.MethodGet, "/v1/queues/q", "", &status) == nil && status.Leader == id
		})
	}
	old := runOld()
	leads(old, "old")
	a := runNew()
	first := old.WantJobs("q", a.EmitAll("a", "while the old one leads", 3)...)[0]
	harness.Equal(t, "the kind at the older agent", first.Kind, "a")
	if _, refused := a.TryEmit("a", "locked", api.HeaderLock, "doc"); refused == nil || refused.Code.HTTPStatus() != http.StatusServiceUnavailable {
		t.Fatalf("an event with a lock: %v", refused)
	}

	old.Stop()
	leads(a, "new")
	a.WantJobs("q", a.EmitAll("a", "after the upgrade", 3)...)

	old = runOld()
	waiting := a.EmitAll("a", "beside the old one", 3)
	a.Stop()
	leads(old, "old")
	a = runNew()
	a.WantJobs("q", append(waiting, a.EmitAll("a", "after a rollback", 3)...)...)

	old.Kill()
	leads(a, "new")
	a.WantJobs("q", a.EmitAll("a", "in the end", 3)...)
	harness.Equal(t, "lost events", a.Queue("q").Subscription.AgedOut, 0)
}
