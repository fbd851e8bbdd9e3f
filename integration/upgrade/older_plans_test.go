//go:build long

package upgrade

import (
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A released leader does not read assigned plans, although the call that assigns one succeeds.
func TestStatusSaysThatAnOlderLeaderIgnoresPlans(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const yaml = "queues: [{name: q, plans: {gold: {}}}, {name: q2, plans: {gold: {}}}]\n"
	server := harness.StartNATS(t)
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, YAML: yaml, Binary: harness.ReleasedAgent(t, harness.WithJobTable)})
	harness.Eventually(t, "the old agent leads", harness.Timeout, func() bool { return old.Queue("q").Leader == "old" && old.Queue("q2").Leader == "old" })
	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: yaml + "coordination: {lead: false}\n"})
	warned := func(queue string) bool { return a.HasWarning("queue "+queue+":", "older agent", "assigned plans") }

	a.MustRun("plan", "q2", "acme", "gold")
	harness.Eventually(t, "status warns of q2", harness.Timeout, func() bool { return warned("q2") })
	harness.Equal(t, "a warning for the queue without an assigned plan", warned("q"), false)
	harness.WantMentions(t, "the queue's own status", a.MustRun("queues", "q2"), "assigned plans")

	a.MustRun("plan", "q", "acme", "gold")
	a.MustRun("plan", "q2", "acme", "--unset")
	harness.Eventually(t, "the warning follows the plans", harness.Timeout, func() bool { return warned("q") && !warned("q2") })

	old.Stop()
	harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, YAML: yaml})
	harness.Eventually(t, "the upgraded agent leads", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q/keys/acme", "", new(struct{})) == nil })
	harness.Eventually(t, "the upgrade ends the warning", harness.Timeout, func() bool { return !warned("q") })
}
