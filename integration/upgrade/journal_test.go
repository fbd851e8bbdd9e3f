//go:build long

package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func hasWarning(a *harness.Agent, text string) bool {
	var status api.AgentStatus
	a.Get("/v1/status", &status)
	return strings.Contains(strings.Join(status.Warnings, "\n"), text)
}

// An older agent that joins turns the new operations off, and can then take over.
func TestFeaturesWaitForAnOlderAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	binary := harness.ReleasedAgent(t, harness.JournalV1)
	s := harness.NewJournalFixture(t, "", harness.JournalYAML)
	older := harness.Settings{ID: "old", NATS: s.Server.URL, YAML: harness.JournalYAML, Binary: binary}
	s.BackOff(s.Agent, 100, "")
	s.Agent.Publish("q", "throttled", "Fairlead-Key", "acme")
	s.Agent.SettleOne(s.Agent.App("c").Hold(1)[0], api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
	harness.Equal(t, "a snoozed tenant requires the feature", s.LastRecord().Features.Required, true)

	s.Agent.Kill()
	old := harness.StartAgent(t, older)
	harness.Eventually(t, "the older agent refuses to lead", harness.Timeout, func() bool { return strings.Contains(old.Stderr.String(), "upgrade this agent") })

	s.Agent = harness.StartAgent(t, s.Settings)
	harness.Eventually(t, "status names the feature", harness.Timeout, func() bool { return hasWarning(s.Agent, `"isolation" is off`) })
	old.Kill()
	harness.Eventually(t, "the feature returns", harness.Timeout, func() bool { return !hasWarning(s.Agent, `"isolation" is off`) && s.LastRecord().Features.Required })

	old = harness.StartAgent(t, older)
	harness.Eventually(t, "the journal is readable for it", harness.Timeout, func() bool {
		last := s.LastRecord()
		return len(last.Features.Names) == 0 && last.Part == nil
	})
	s.Agent.Stop()
	old.Publish("q", "newest")
	harness.Equal(t, "the first job of the older leader", harness.Payloads(old.App("c").Take(1, 1))[0], "newest")
}

func TestFeaturesAllowARollbackWithoutNewSettings(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	binary := harness.ReleasedAgent(t, harness.JournalV1)
	s := harness.NewJournalFixture(t, "", strings.Replace(harness.JournalYAML, "name: q", "name: q, limits: {rate: 1000/s}", 1))
	s.BackOff(s.Agent, 100, "")
	s.Finish(100)
	s.Settings.Binary = binary
	s.FailOver()
}

// The journal of an older agent does not name its stream.
func TestRestoreUnderAnOlderAgentsJournal(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	binary := harness.ReleasedAgent(t, harness.JournalV1)
	s := harness.NewRestoreFixture(t)
	s.Settings.Binary = binary
	s.RestartAfter("DELETE.FL_Q_q", "DELETE.FL_J_q")
	s.Agent.Stop()
	s.Restore(s.Queue)
	s.Settings.Binary = ""
	s.Start()
	s.Work(harness.RestoredJobs)
}
