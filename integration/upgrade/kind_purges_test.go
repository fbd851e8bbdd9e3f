//go:build long

package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An older agent or leader that ignored the kind would delete every job.
func TestOlderAgentsAndLeadersDeleteNothingByKind(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.Rolled(harness.JournalReleases[:slices.Index(harness.JournalReleases, harness.WithSignals)]) { // later releases know these calls
		t.Run(commit, func(t *testing.T) {
			const yaml = "queues: [{name: q, fair_share: true}]\ncapsules: [{name: q, queues: [q], lease: 1h}]\n"
			binary, server := harness.ReleasedAgent(t, commit), harness.StartNATS(t)
			old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: yaml})
			old.Publish("q", "running", api.HeaderKey, "acme")
			old.App("q").Hold(1)
			a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: yaml})
			for _, kind := range []string{"mail", "report"} {
				a.Publish("q", kind, api.HeaderKey, "acme", api.HeaderKind, kind)
				a.Publish("q", kind, api.HeaderKey, "acme", api.HeaderKind, kind, api.HeaderDelay, "1h")
			}
			harness.Equal(t, "the leader", a.Queue("q").Leader, "old")
			for through, exit := range map[*harness.Agent]int{old: 1, a: 69} { // an old leader makes the call unavailable
				for _, line := range []string{"purge q --kind mail", "purge q --kind mail --key acme", "cancel q --kind mail", "cancel q --kind mail --key acme", "wake q --all"} {
					_, stderr, code := harness.Command(t, through, strings.Fields(line)...)
					harness.Equal(t, "the exit code of "+line, code, exit)
					harness.WantMentions(t, line, strings.ToLower(stderr), "older version", "upgrade")
				}
			}
			harness.Equal(t, "running jobs", a.Queue("q").InFlight, 1)
			harness.Equal(t, "delayed jobs", len(harness.DelayedList(t, a, "q").Delayed), 2)
			a.WantJobs("q", "mail", "report")
		})
	}
}

func TestANewLeaderDeletesOneKindBesideAnOlderAgentAndWarnsAboutStorageShares(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithSteps)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 2, fair_share: {storage: true}}]\n"})
	a.Publish("q", "x")
	a.RunNext(api.Settlement{Result: api.Ack})
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, fair_share: true}]\n"})
	for _, kind := range []string{"mail", "report"} {
		old.Publish("q", kind, api.HeaderKind, kind)
		old.Publish("q", kind, api.HeaderKind, kind, api.HeaderDelay, "1h")
	}
	harness.WantText(t, a.MustRun("purge", "q", "--kind", "mail"), "1 job removed")
	harness.WantText(t, a.MustRun("cancel", "q", "--kind", "mail"), "cancelled 1 waiting job ")
	if left := harness.DelayedList(t, old, "q").Delayed; len(left) != 1 || left[0].Kind != "report" {
		t.Errorf("the delayed jobs are %+v", left)
	}
	old.WantJobs("q", "report")
	harness.Eventually(t, "a warning about the older agent", harness.Timeout, func() bool { return a.HasWarning("older version", "ignore fair_share.storage") })

	a.Stop()
	old.Publish("q", "x")
	old.RunNext(api.Settlement{Result: api.Ack})
	a = harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 3, fair_share: {storage: true}}]\n"})
	harness.Eventually(t, "a warning about the older leader", harness.Timeout, func() bool { return a.HasWarning("fair_share.storage has only part of its effect") })
}
