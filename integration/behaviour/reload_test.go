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

// Levels are switched on in a running agent, over a backlog and with work in hand; a wrong file changes nothing.
func TestReload(t *testing.T) {
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: `
queues: [{name: jobs, priority_levels: 1}]
capsules: [{name: main, queues: [jobs], concurrency: 4}]
`})
	a.Batch("jobs", harness.BatchJobs(1000, "old", harness.BatchJob{})...)
	held := a.App("main").Hold(2)
	if _, refused := a.TryPublish("jobs", "x", api.HeaderPriority, "2"); refused == nil || refused.Code != api.CodePriority {
		t.Fatalf("level 2 with one level: %v", refused)
	}

	a.Reload("priority_levels: 1", "priority_levels: 3", "reloaded")
	harness.Eventually(t, "there are three levels", harness.Timeout, func() bool { return a.Queue("jobs").Levels == 3 })
	a.Publish("jobs", "low", api.HeaderPriority, "2")
	a.Publish("jobs", "high", api.HeaderPriority, "0")
	for i, d := range held {
		harness.Equal(t, fmt.Sprintf("ack of delivery %d from before", i), a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	app := a.App("main")
	got := app.Take(4, 1)
	harness.Equal(t, "order", strings.Join(harness.Payloads(got), " "), "high old2 old3 old4")
	harness.Equal(t, "level of what has none", got[1].Priority, 1)

	a.Reload("priority_levels: 3", "priority_levels: 3, colour: red", "was not reloaded")
	a.Reload("priority_levels: 3, colour: red", "priority_levels: 3", "reloaded")
	a.Reload("concurrency: 4", "concurrency: 500", "reloaded")
	all := app.Take(996, 500)
	harness.Equal(t, "the low one comes last", string(all[995].Payload()), "low")
	app.WantEmpty()
	a.Reload("name: jobs", "name: other", "was not reloaded")
	a.Publish("jobs", "still served")
	app.Take(1, 1)
}

func TestTheRefusalOfALargeJobAsksForARestartAfterTheLimitIsRaised(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		settings := harness.Settings{YAML: "queues: [{name: q, limits: {max_payload: 1MiB}}]\n", Dir: harness.TempDir(t)}
		a, large := harness.StartAgent(t, settings), strings.Repeat("x", 9<<20)
		a.Reload("1MiB", "10MiB", "reloaded")
		time.Sleep(5 * time.Second) // the new definition comes into force
		_, refused := a.TryPublish("q", large)
		harness.WantMentions(t, "the refusal", refused.Message, "restart the agent", "only the restart is missing")
		a.Stop()
		settings.YAML = strings.Replace(settings.YAML, "1MiB", "10MiB", 1)
		harness.StartAgent(t, settings).Publish("q", large)
	})
}

func TestTheStatusWarnsAfterARefusedReload(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q, ttl: 1h}]\n"})
		warnings := func() string { return strings.Join(a.Warnings(), "\n") }
		a.Reload("1h", "soon", "was not reloaded")
		harness.WantMentions(t, "the warnings", warnings(), "next start will fail", "queues[0].ttl")
		a.Reload("name: q, ttl: soon", "name: other", "was not reloaded")
		harness.WantMentions(t, "the warnings", warnings(), "gone: q", "restart the agent")
		harness.Equal(t, "warnings", len(a.Warnings()), 1)
		a.Reload("name: other", "name: q", "reloaded")
		harness.Equal(t, "warnings after a reload", warnings(), "")
	})
}
