//go:build long

package upgrade

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestARowIsOneJobWhicheverReleaseRepeatsIt(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q, dedup_window: 1h}]\n"}
	current := harness.StartAgent(t, s)
	isDuplicate := func(a *harness.Agent, id, token string) bool {
		return a.Publish("q", "x", api.HeaderID, id, api.HeaderDedup, "window", api.HeaderPrefix+api.OnceHeader, token).Duplicate
	}
	awaitTokens := func(want bool) {
		harness.Eventually(t, "the status says whether all agents honour tokens", time.Minute, func() bool {
			var status api.AgentStatus
			current.Get("/v1/status", &status)
			return status.PublishTokens == want
		})
	}
	harness.Equal(t, "a row before the older agent joins", isDuplicate(current, "before", "1"), false)

	s.Binary = harness.ReleasedAgent(t, harness.PreviousRelease)
	older := harness.StartAgent(t, s)
	awaitTokens(false)
	harness.Equal(t, "its repeat beside the older agent", isDuplicate(current, "before", "1"), true)
	harness.Equal(t, "a row at the current agent", isDuplicate(current, "current", "2"), false)
	harness.Equal(t, "its repeat at the older agent", isDuplicate(older, "current", "2"), true)
	harness.Equal(t, "a row at the older agent", isDuplicate(older, "older", "3"), false)
	harness.Equal(t, "its repeat at the current agent", isDuplicate(current, "older", "3"), true)

	older.Stop()
	awaitTokens(true)
	harness.Equal(t, "its repeat after the upgrade", isDuplicate(current, "older", "3"), true)
	harness.Equal(t, "a reused id after the upgrade", isDuplicate(current, "before", "4"), false)
}
