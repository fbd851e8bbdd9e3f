//go:build long

package upgrade

import (
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The older agent's file lacks subscribe. It leads first, comes back after the upgrade, and leads again.
func TestNoEventIsLostDuringARollingUpgrade(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.PreviousRelease)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	runOld := func() *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q}]\n"})
	}
	runNew := func() *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 1, subscribe: [a]}]\n"})
	}
	old := runOld()
	awaitLeader(old, "q", "old")
	a := runNew()
	first := old.WantJobs("q", a.EmitAll("a", "while the old one leads", 3)...)[0]
	harness.Equal(t, "the kind at the older agent", first.Kind, "a")

	old.Stop()
	awaitLeader(a, "q", "new")
	a.WantJobs("q", a.EmitAll("a", "after the upgrade", 3)...)

	old = runOld()
	waiting := a.EmitAll("a", "beside the old one", 3)
	a.Stop()
	awaitLeader(old, "q", "old")
	a = runNew()
	a.WantJobs("q", append(waiting, a.EmitAll("a", "after a rollback", 3)...)...)

	old.Kill()
	awaitLeader(a, "q", "new")
	a.WantJobs("q", a.EmitAll("a", "in the end", 3)...)
	harness.Equal(t, "lost events", a.Queue("q").Subscription.AgedOut, 0)
}
