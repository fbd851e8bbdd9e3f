//go:build long

package behaviour

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func isPaused(a *harness.Agent) bool { return a.Capsule("main").Queues[0].Paused }

// What is set through one agent holds for all within a second, acts on what waits, and outlives the death of all agents and of the
// server: a pause, which leaves alone what is in hand, and a weight.
func TestWhatOperatorsSetHoldsForAllAgents(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	p := harness.StartPool(t, server, 2, `
queues:
  - {name: jobs, fair_share: {enabled: true, weights: {configured: 2}}}
  - {name: other}
capsules: [{name: main, queues: [jobs, other], concurrency: 400}]
`)
	leads := p.Leader() // a pause holds at once only there
	one, two := p.At(leads), p.At(leads+1)
	for _, key := range []string{"acme", "configured"} {
		one.Batch("jobs", harness.BatchJobs(200, "m", harness.BatchJob{Key: key})...)
	}
	// share checks windows of whole turns.
	share := func(what string, acme, configured int) {
		t.Helper()
		app := two.App("main")
		app.Take(acme+configured, acme+configured) // where the old price may still count
		for range 10 {
			if got := harness.CountByKey(app.Take(acme+configured, acme+configured)); got["acme"] != acme || got["configured"] != configured {
				t.Fatalf("%s: a window has %v, want %d of acme and %d of the other", what, got, acme, configured)
			}
		}
	}
	share("as configured", 1, 2)
	one.MustRun("weight", "jobs", "acme", "6")
	harness.Eventually(t, "the other agent follows", harness.TimeLimit(time.Second), func() bool {
		var w api.KeyWeight
		return two.AdminCall("GET", "/v1/queues/jobs/keys/acme/weight", "", &w) == nil && w.Weight == 6 && w.From == api.WeightOverride
	})
	share("6 to 2", 3, 1)

	held := one.App("main").Hold(2)
	harness.Equal(t, "pause prints", one.MustRun("pause", "jobs"), "queue jobs is paused\n")
	harness.Equal(t, "pulled through the agent that was told", len(one.App("main").Pull(5, 0)), 0)
	harness.Eventually(t, "the other agent follows", harness.TimeLimit(time.Second), func() bool { return isPaused(two) })
	two.Publish("other", "elsewhere")
	harness.Equal(t, "what comes meanwhile", strings.Join(harness.Payloads(two.App("main").Take(1, 5)), " "), "elsewhere")
	for _, d := range held {
		harness.Equal(t, "ack of what was in hand", one.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	if out := two.MustRun("status"); !strings.Contains(out, "jobs (paused)") {
		t.Errorf("status shows\n%s", out)
	}

	server.Kill()
	one.Kill()
	two.Kill()
	server.Start()
	p.Restart(0)
	p.Restart(1)
	one, two = p.At(0), p.At(1)
	for _, a := range []*harness.Agent{one, two} {
		harness.Equal(t, "pulled after everything was restarted", len(a.App("main").Pull(5, 500*time.Millisecond)), 0)
		harness.Eventually(t, "it is paused after everything was restarted", harness.Timeout, func() bool { return isPaused(a) })
	}
	two.MustRun("resume", "jobs")
	harness.Eventually(t, "the other agent follows", harness.TimeLimit(time.Second), func() bool { return !isPaused(one) })
	share("6 to 2, after everything was restarted", 3, 1)
	one.MustRun("weight", "jobs", "acme", "--unset")
	harness.Eventually(t, "the other agent follows", harness.TimeLimit(time.Second), func() bool { return strings.Contains(two.MustRun("weight", "jobs", "acme"), "weight 1,") })
	share("taken back", 1, 2)
}
