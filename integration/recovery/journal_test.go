//go:build long

package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func awaitLeaderProblem(a *harness.Agent, reason string, want bool) {
	a.T.Helper()
	harness.Eventually(a.T, fmt.Sprint("status shows ", reason, ": ", want), harness.Timeout, func() bool {
		var status api.AgentStatus
		a.Get("/v1/status", &status)
		return slices.ContainsFunc(status.Problems, func(p api.Problem) bool { return p.Reason == reason }) == want
	})
}

func TestJournalPurgedUnderItsLeader(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.NewJournalFixture(t, "", harness.JournalYAML)
		s.BackOff(s.Agent, 1, "")
		for _, purge := range []string{`{}`, `{"keep":1}`} {
			for _, busy := range []bool{true, false} {
				s.Finish(20)
				s.Request("$JS.API.STREAM.PURGE.FL_J_q", []byte(purge))
				if busy {
					s.Finish(20)
				}
				s.AwaitWhole()
				s.FailOver()
			}
		}
	})
}

func TestJournalPurgedWithoutALeader(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.NewJournalFixture(t, "", harness.JournalYAML)
		s.BackOff(s.Agent, 3, "")
		s.Finish(1)
		s.Agent.Kill()
		s.Request("$JS.API.STREAM.PURGE.FL_J_q", []byte(`{"keep":1}`))
		a := harness.StartAgent(t, s.Settings)
		for _, text := range harness.Payloads(a.App("c").Take(3, 3)) {
			harness.Equal(t, "a job whose backoff is forgotten", strings.HasPrefix(text, "failing"), true)
		}
	})
}

func TestJournalWithALimit(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		limit := harness.BySize(1<<20, 200<<10)
		s := harness.NewJournalFixture(t, "", harness.JournalYAML)
		s.BackOff(s.Agent, 1, "")
		s.LimitJournal(limit)
		s.Finish(limit / 20)
		s.AwaitWhole()
		s.FailOver()

		// The leader would stop these jobs before they fill the journal, so the limit comes after them.
		s.LimitJournal(-1)
		s.FailOver()
		s.BackOff(s.Agent, limit/100, strings.Repeat("x", 100))
		s.LimitJournal(limit)
		awaitLeaderProblem(s.Agent, "journal_full", true)
		s.LimitJournal(100 * limit)
		s.Finish(10)
		awaitLeaderProblem(s.Agent, "journal_full", false)
	})
}

func TestJournalThatCannotBeRead(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.NewJournalFixture(t, "", harness.JournalYAML)
		s.Finish(1)
		s.Server.Publisher()("fl.j.q", "not a record")
		s.Agent.Publish("q", "waits")
		_, _ = s.Agent.App("c").TryPull(1, time.Second) // its record is refused
		awaitLeaderProblem(s.Agent, "cannot_lead", true)
		s.Request("$JS.API.STREAM.PURGE.FL_J_q", nil)
		s.Agent.App("c").Take(1, 1)
		awaitLeaderProblem(s.Agent, "cannot_lead", false)
	})
}

// Records, snapshots, settlements and answers all fit a small max_payload.
func TestJournalWithSmallPayloads(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.NewJournalFixture(t, fmt.Sprintf("max_payload: %dKB", harness.BySize(256, 64)), harness.JournalYAML)
		s.Finish(1)
		b := harness.StartAgent(t, harness.Settings{ID: "b", NATS: s.Server.URL, YAML: harness.JournalYAML})
		s.BackOff(b, harness.BySize(20_000, 1500), strings.Repeat(`"<`, 400))
		b.Stop()
		s.Request("$JS.API.STREAM.PURGE.FL_J_q", nil) // so that only a snapshot has them
		s.AwaitWhole()
		s.FailOver()
	})
}
